import Needletail
import Synchronization

/// `Consumer.run(concurrency:_:)`, and tasks that share a producer.
struct ConcurrencyChecks {
    private final class Handlers: Sendable {
        struct State {
            var running: Set<[UInt8]?> = []
            var mostRunning = 0
            var finished: [Int64] = []
        }

        let state = Mutex(State())

        var finished: [Int64] { state.withLock { $0.finished } }

        func handle(_ record: ConsumerRecord, for duration: Duration) async throws {
            let isAlone = state.withLock {
                $0.mostRunning = max($0.mostRunning, $0.running.count + 1)
                return $0.running.insert(record.key).inserted
            }
            try expect(isAlone, true)
            defer { state.withLock { _ = $0.running.remove(record.key) } }
            try await Task.sleep(for: duration)
            state.withLock { $0.finished.append(record.offset) }
        }
    }

    let cluster: ClientConfiguration
    let name: String

    private func fill(_ count: Int, keys: Int) async throws -> Admin {
        let (admin, producer) = try (Admin(cluster), Producer(cluster))
        try await admin.createTopic(name, partitions: 1)
        for number in 0..<count {
            try await producer.submit(ProducerRecord(topic: name, key: "\(number % keys)", value: ""))
        }
        try await producer.close()
        return admin
    }

    private func committed(_ admin: Admin) async throws -> Int64? {
        try await admin.committedOffsets(ofGroup: name).values.first
    }

    /// A graceful shutdown in the middle leaves the rest, and nothing else, to the next member.
    func order() async throws {
        let (admin, handlers) = (try await fill(600, keys: 10), Handlers())
        for last: Int64 in [300, 599] {
            let consumer = try Consumer(cluster, topics: [name], group: name)
            try await consumer.run(concurrency: 4) { record in
                try await handlers.handle(record, for: .milliseconds(record.offset % 7))
                if record.offset == last { consumer.shutDownGracefully() }
            }
            try await expect(committed(admin), Int64(handlers.finished.count))
        }
        try expect(handlers.finished.sorted(), Array(0..<600))
        for key: Int64 in 0..<10 {
            try expect(handlers.finished.filter { $0 % 10 == key }, Array(stride(from: key, to: 600, by: 10)))
        }
        try expect(handlers.state.withLock { $0.mostRunning }, 4)
    }

    /// Record 7 fails after all others have finished.
    func prefix() async throws {
        let (admin, handlers) = (try await fill(100, keys: 100), Handlers())
        let consumer = try Consumer(cluster, topics: [name], group: name)
        try await expect(.refused) {
            try await consumer.run(concurrency: 4) { record in
                guard record.offset == 7 else { return try await handlers.handle(record, for: .zero) }
                while handlers.finished.count < 99 { try await Task.sleep(for: .milliseconds(10)) }
                while try await committed(admin) != 7 { try await Task.sleep(for: .milliseconds(50)) }
                try await expect(.invalidArgument) { try await consumer.commit(record) }
                try await consumer.commit()
                throw NeedletailError(kind: .refused, description: "the database is down")
            }
        }
        try await consumer.commit()
        try await expect(committed(admin), 7)
        try await expectCancellation {
            try await consumer.run(concurrency: 4) { _ in try? await Task.sleep(for: .seconds(3600)) }
        }
        try await expect(consumer.read(1).first?.offset, 7)
        try await expect(.invalidArgument) { try await consumer.run(concurrency: 0) { _ in } }
    }

    /// Record 7 fails at once, and record 30 asks for a second attempt.
    func skips() async throws {
        let (_, handlers) = (try await fill(40, keys: 2), Handlers())
        let consumer = try Consumer(cluster, topics: [name], group: name)
        try await expect(.refused) {
            try await consumer.run(concurrency: 8) { record in
                if record.offset == 7 { throw NeedletailError(kind: .refused, description: "a bad record") }
                try await handlers.handle(record, for: .milliseconds(record.offset % 2 == 0 ? 50 : 0))
            }
        }
        try expect(handlers.finished.sorted(), Array(0..<7))
        let (partition, attempts) = (Partition(topic: name, index: 0), Handlers())
        try consumer.seek(partition, to: .offset(8))
        try await consumer.run(concurrency: 8) { record in
            guard record.offset % 2 == 0 else { return }
            try await attempts.handle(record, for: .milliseconds(5))
            if record.offset == 30, attempts.finished.count(where: { $0 == 30 }) == 1 {
                consumer.pause([partition])
                defer { consumer.resume([partition]) }
                try consumer.seek(partition, to: .offset(30))
            }
            if record.offset == 38 { consumer.shutDownGracefully() }
        }
        try expect(
            attempts.finished,
            Array(stride(from: 8, through: 30, by: 2)) + Array(stride(from: 30, to: 40, by: 2)))
    }

    /// Record 0 seeks back to itself. Record 5 then does too, and record 6 fails and is skipped.
    func retries() async throws {
        let (_, handlers, attempts) = (try await fill(10, keys: 10), Handlers(), Handlers())
        let (consumer, partition) = (
            try Consumer(cluster, topics: [name], group: name), Partition(topic: name, index: 0)
        )
        while true {
            do {
                try await consumer.run(concurrency: 10) { record in
                    try await attempts.handle(record, for: .zero)
                    let isFirst = attempts.finished.count { $0 == record.offset } == 1
                    if record.offset == 0, isFirst {
                        while attempts.finished.count < 10 { try await Task.sleep(for: .milliseconds(5)) }
                        consumer.pause([partition])
                        return try consumer.seek(partition, to: .offset(0))
                    }
                    while isFirst, consumer.position(of: partition) != 0 {
                        try await Task.sleep(for: .milliseconds(5))
                    }
                    if record.offset == 5, isFirst { return try consumer.seek(partition, to: .offset(5)) }
                    if record.offset == 6 {
                        throw NeedletailError(kind: .refused, description: "a bad record")
                    }
                    try await handlers.handle(record, for: .zero)
                    if record.offset == 9, Set(handlers.finished).count == 9 { consumer.shutDownGracefully() }
                }
                break
            } catch let error as NeedletailError where error.kind == .refused {
                for offset: Int64 in [6, 7] { try consumer.seek(partition, to: .offset(offset)) }
                try expect(handlers.finished.contains(0) || consumer.position(of: partition) == 0, true)
                consumer.resume([partition])
                if Set(handlers.finished).count == 9 { break }
            }
        }
        try expect(Set(handlers.finished), Set(0..<10).subtracting([6]))
    }

    /// Records 0 to 2 finish after record 3 has sought back to itself, and record 6 fails.
    func prefixAfterSeek() async throws {
        let (_, partition) = (try await fill(7, keys: 7), Partition(topic: name, index: 0))
        let (consumer, started) = (try Consumer(cluster, topics: [name], group: name), Handlers())
        try await expect(.refused) {
            try await consumer.run(concurrency: 8) { record in
                try await started.handle(record, for: .zero)
                while started.finished.count < 7 { try await Task.sleep(for: .milliseconds(5)) }
                if record.offset == 3 {
                    consumer.pause([partition])
                    return try consumer.seek(partition, to: .offset(3))
                }
                while consumer.position(of: partition) != 3 { try await Task.sleep(for: .milliseconds(5)) }
                if record.offset == 6 { throw NeedletailError(kind: .refused, description: "a bad record") }
            }
        }
        try expect(consumer.position(of: partition), 3)
    }

    /// Record 2 skips to offset 8 and commits, while record 1 is still running.
    func commitsAfterSeek() async throws {
        let (admin, handlers) = (try await fill(10, keys: 10), Handlers())
        let consumer = try Consumer(cluster, topics: [name], group: name)
        try await consumer.run(concurrency: 2) { record in
            if record.offset == 2 {
                try consumer.seek(record.partition, to: .offset(8))
                try await consumer.commit()
                try await expect(committed(admin), 1)
            }
            while record.offset == 1, !handlers.finished.contains(2) {
                try await Task.sleep(for: .milliseconds(5))
            }
            try await handlers.handle(record, for: .zero)
            if record.offset == 9 { consumer.shutDownGracefully() }
        }
        try await expect(committed(admin), 10)
    }

    /// A seek that no handler makes always counts, here to before the group's offset.
    func seeksFromOutside() async throws {
        let (_, handlers) = (try await fill(10, keys: 1), Handlers())
        let first = try Consumer(cluster, topics: [name], group: name)
        try await first.commit(first.read(5)[4])
        await first.close()
        var options = Consumer.Options()
        options.onRebalance = { (consumer: Consumer, event: Consumer.Rebalance) async throws in
            guard case .assigned(let partitions) = event else { return }
            for partition in partitions { try consumer.seek(partition, to: .offset(0)) }
        }
        let consumer = try Consumer(cluster, topics: [name], group: name, options: options)
        try await consumer.run(concurrency: 4) { record in
            try await handlers.handle(record, for: .zero)
            if record.offset == 9 { consumer.shutDownGracefully() }
        }
        try expect(handlers.finished, Array(0..<10))
    }

    /// The task of an `async let` is gone long before its record is acknowledged.
    func shortLivedSubmitters() async throws {
        let (_, producer, record) = (
            try await fill(0, keys: 1), try Producer(cluster), ProducerRecord(topic: name, value: "")
        )
        for _ in 0..<5000 {
            try await Task {
                async let first: Void = producer.submit(record)
                async let second: Void = producer.submit(record)
                _ = try await (first, second)
            }.value
        }
        try await producer.flush(timeout: .seconds(60))
        try await expect(producer.send(record).offset, 10_000)
    }

    /// Nothing listens at the address.
    func closesBesideFlush() async throws {
        var options = Producer.Options()
        options.deliveryTimeout = .seconds(2)
        let producer = try Producer(cluster, options: options)
        try await producer.submit(ProducerRecord(topic: name, value: ""))
        try await expect(.unavailable) { try await producer.flush(timeout: .milliseconds(10)) }
        let other = Task { try await producer.flush() }
        try await Task.sleep(for: .milliseconds(100))
        try await expect(.unavailable) { try await producer.close() }
        _ = await other.result
    }
}
