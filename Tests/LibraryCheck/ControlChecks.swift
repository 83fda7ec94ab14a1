import CoreMetrics
import Needletail
import NeedletailMetrics
import Synchronization

/// Results, positions and events that an application handles itself.
struct ControlChecks {
    let cluster: ClientConfiguration
    let name: String

    private func partition(_ index: Int) -> Partition { Partition(topic: name, index: index) }

    /// Creates the topic, with ten records in each partition.
    private func fill(partitions: Int = 1) async throws -> Admin {
        let (admin, producer) = try (Admin(cluster), Producer(cluster))
        try await admin.createTopic(name, partitions: partitions)
        for number in 0..<10 * partitions {
            try await producer.submit(ProducerRecord(topic: name, value: "\(number)", partition: number / 10))
        }
        try await producer.close()
        return admin
    }

    func receipts() async throws {
        var (counted, counters) = (cluster, Counters())
        counted.metrics = SwiftMetrics(factory: counters)
        let (_, producer) = try await (fill(), Producer(counted))
        let refused = try await producer.submitWithReceipt(
            ProducerRecord(topic: name, key: "k", value: repeatElement(UInt8(0), count: 2 << 20)))
        let stored = try await producer.submitWithReceipt(
            ProducerRecord(topic: name, key: "k".utf8, value: "v".utf8))
        try await expect(.refused) { try await refused.value }
        try await expect(stored.value, DeliveryReceipt(partition: partition(0), offset: 10))
        try await Task { try await producer.flush() }.value
        try await expect(.refused) { try await producer.flush() }
        try await producer.close()
        try expect(
            counters.totals.withLock { $0 },
            ["needletail_client_records_sent_total": 1, "needletail_client_records_failed_total": 1])
    }

    func handlers() async throws {
        let (admin, consumer) = try await (fill(), Consumer(cluster, topics: [name], group: name))
        var seen: [Int64] = []
        for _ in 0..<2 {
            try await expect(.refused) {
                try await consumer.run {
                    seen.append($0.offset)
                    try await expect(.invalidArgument) { try await consumer.run { _ in } }
                    if $0.offset == 1 {
                        throw NeedletailError(kind: .refused, description: "the database is down")
                    }
                }
            }
        }
        try await consumer.commit()
        try await expect(admin.committedOffsets(ofGroup: name), [partition(0): 1])
        seen += try await consumer.read(1).map(\.offset)
        try consumer.markProcessed()
        try await consumer.run {
            seen.append($0.offset)
            consumer.shutDownGracefully()
        }
        try expect(seen, [0, 1, 1, 1, 2])
        try await expect(admin.committedOffsets(ofGroup: name), [partition(0): 3])
    }

    /// Whatever reads next gets the record on which a loop threw.
    func loops() async throws {
        let (admin, consumer) = try await (fill(), Consumer(cluster, topics: [name], group: name))
        func loop(failingAt offset: Int64) async throws -> [Int64] {
            var seen: [Int64] = []
            try await expect(.refused) {
                for try await record in consumer {
                    seen.append(record.offset)
                    if record.offset >= offset {
                        throw NeedletailError(kind: .refused, description: "a failure")
                    }
                }
            }
            return seen
        }
        try await expect(loop(failingAt: 1), [0, 1])
        try await expect(loop(failingAt: 2), [1, 2])
        try await expect(consumer.poll(maximumCount: 1).map(\.offset), [2])
        try await expect(loop(failingAt: 3), [2, 3])
        try consumer.markProcessed()
        try await expect(loop(failingAt: 4), [4])
        try consumer.seek(partition(0), to: .offset(5))
        try await expect(loop(failingAt: 5), [5])
        try await consumer.commit()
        try await expect(loop(failingAt: 6), [6])
        try await consumer.run { _ in consumer.shutDownGracefully() }
        try await expect(admin.committedOffsets(ofGroup: name), [partition(0): 7])
    }

    /// Another task cannot know whether the running handler will succeed.
    func commitsBesideHandler() async throws {
        var options = Consumer.Options()
        options.commitsAutomatically = false
        let admin = try await fill()
        let consumer = try Consumer(cluster, topics: [name], group: name, options: options)
        try await consumer.run { record in
            guard record.offset == 3 else { return }
            try await Task { try await consumer.commit() }.value
            try await expect(admin.committedOffsets(ofGroup: name), [partition(0): 3])
            try await consumer.commit()
            try await expect(admin.committedOffsets(ofGroup: name), [partition(0): 4])
            consumer.shutDownGracefully()
        }
    }

    /// The group is at offset 2, and the log starts at 5.
    func deletedRecords() async throws {
        let strict = try Consumer(cluster, topics: [name], group: name)
        try await expect(.notFound) { try await strict.poll() }
        await strict.close()
        var options = Consumer.Options()
        options.continuesAfterDeletedRecords = true
        try await expect(
            Consumer(cluster, topics: [name], group: name, options: options).poll().first?.offset, 5)
    }

    func assignments() async throws {
        let admin = try await fill(partitions: 2)
        var options = Consumer.Options()
        (options.commitsAutomatically, options.bufferBytes) = (false, 100)
        let consumer = try Consumer(cluster, partitions: [partition(1)], group: name, options: options)
        let records = try await consumer.poll()
        try expect(records.map(\.valueString), ["10", "11"])
        try expect([0, 1].map { consumer.position(of: partition($0)) }, [nil, 2])
        try await consumer.commit(records[0])
        try await expect(admin.committedOffsets(ofGroup: name), [partition(1): 1])
        try consumer.assign([partition(0)])
        try await expect(consumer.poll().first?.valueString, "0")
        while consumer.assignment.count > 1 { try await Task.sleep(for: .milliseconds(10)) }
        try await expect(.conflict) { try await consumer.commit(records[1]) }
        try consumer.assign([partition(1)])
        try await expect(consumer.poll().first, records[1])
        let other = try Consumer(cluster, partitions: [partition(0)], group: name, options: options)
        try other.seek(partition(0), to: .offset(7))
        try await other.commit()
        try await expect(admin.committedOffsets(ofGroup: name)[partition(0)], 7)
    }

    func rebalances() async throws {
        _ = try await fill(partitions: 2)
        let (stream, log) = AsyncStream<Consumer.Rebalance>.makeStream()
        var (options, events) = (Consumer.Options(), stream.makeAsyncIterator())
        options.commitsAutomatically = false
        options.onRebalance = { consumer, event in
            if case .assigned(let partitions) = event {
                for each in partitions { try consumer.seek(each, to: .offset(9)) }
            }
            if case .revoked = event { try await consumer.commit() }
            log.yield(event)
        }
        let first = try Consumer(cluster, topics: [name], group: name, options: options)
        try await expect(first.read(2).map(\.offset), [9, 9])
        try first.markProcessed()
        try await expect(events.next(), .assigned([partition(0), partition(1)]))
        async let _ = first.poll()
        let second = try Consumer(cluster, topics: [name], group: name)
        while second.assignment.compactMap(second.position).isEmpty {
            try await Task.sleep(for: .milliseconds(10))
        }
        try await expect(events.next(), .revoked(second.assignment))
        try expect(second.assignment.map(second.position), [10])
        let kept = first.assignment
        first.shutDownGracefully()
        try await expect(events.next(), .revoked(kept))
    }

    func recreatedInput() async throws {
        let admin = try await fill()
        var (reading, writing) = (Consumer.Options(), Producer.Options())
        (reading.commitsAutomatically, reading.groupProtocol, writing.transactionalID) = (
            false, .classic, name
        )
        let (consumer, producer) = try (
            Consumer(cluster, topics: [name], group: name, options: reading),
            Producer(cluster, options: writing)
        )
        _ = try await consumer.read(5)
        // Without fetches, the consumer does not notice the deletion.
        consumer.pause([partition(0)])
        try await Task.sleep(for: .milliseconds(600))
        try await admin.deleteTopic(name)
        _ = try await fill()
        try? await producer.withTransaction(consuming: consumer) { _ in }
        consumer.resume([partition(0)])
        try await expect(consumer.poll().first?.offset, 0)
    }

    func registrations() async throws {
        let (one, other) = try (Coordination(cluster), Coordination(cluster))
        var (leaders, members) = (
            other.watchLeader(path: "/watched").makeAsyncIterator(),
            other.watch("/members/a").makeAsyncIterator()
        )
        try await expect(leaders.next(), .some(nil))
        let holder = Task {
            try await one.withRegistration(path: "/members/a", data: [1]) {
                try await one.withLeadership(path: "/watched", data: [2]) { _ in
                    try await Task.sleep(for: .seconds(600))
                }
            }
        }
        try await expect(leaders.next()??.data, [2])
        try await expectCancellation { try await other.withRegistration(path: "/members/a") {} }
        try await expect(.alreadyExists) { try await other.withRegistration(path: "/members") {} }
        try await expect(.alreadyExists) { try await one.withRegistration(path: "/members/a") {} }
        try await other.delete("/members/a")
        while try await members.next()??.data != [1] {}
        holder.cancel()
        try await expect(leaders.next(), .some(nil))
        try await expect(members.next(), .some(nil))
    }

    /// The provider throws at first, and later returns an expired token for a while.
    func lateToken(valid: String, expired: String) async throws {
        var secured = cluster
        let calls = Atomic(0)
        secured.sasl = .refreshingOAuthBearer {
            let call = calls.add(1, ordering: .relaxed).newValue
            if call == 1 { throw Mismatch(description: "the identity provider is down") }
            return BearerToken(call == 3 ? expired : valid, expiresIn: .seconds(4))
        }
        let producer = try Producer(secured)
        for number in 0..<100 {
            try await producer.submit(ProducerRecord(topic: name, value: "\(number)"))
            try await Task.sleep(for: .milliseconds(50))
        }
        try await producer.close()
    }
}

private final class Counters: MetricsFactory {
    private final class Handler: CounterHandler {
        private let add: @Sendable (Int64) -> Void

        init(_ add: @escaping @Sendable (Int64) -> Void) { self.add = add }

        func increment(by amount: Int64) { add(amount) }
        func reset() {}
    }

    let totals: Mutex<[String: Int64]> = Mutex([:])

    func makeCounter(label: String, dimensions: [(String, String)]) -> any CounterHandler {
        Handler { amount in self.totals.withLock { $0[label, default: 0] += amount } }
    }

    func makeRecorder(label: String, dimensions: [(String, String)], aggregate: Bool) -> any RecorderHandler {
        NOOPMetricsHandler.instance
    }
    func makeTimer(label: String, dimensions: [(String, String)]) -> any TimerHandler {
        NOOPMetricsHandler.instance
    }
    func destroyCounter(_ handler: any CounterHandler) {}
    func destroyRecorder(_ handler: any RecorderHandler) {}
    func destroyTimer(_ handler: any TimerHandler) {}
}
