import Client
import ClientSessions
import Messages
import Testing
import Vocabulary

final class ProducerSessionTests {
    private var world: FakeWorld<ProducerSession>

    init() {
        var settings = Producer.Settings()
        settings.batchBytes = 512 << 10
        world = FakeWorld(
            ProducerSession(cluster: Cluster.Settings(bootstrap: [Endpoint(host: "h", port: 1)]), settings),
            FakeBroker(partitions: 6))
    }

    private func submit(as task: String, count: Int = 1, receipt: ReceiptUse? = nil) throws {
        let record = RecordToSend(value: Array(repeating: 0, count: 100), timestamp: 0)
        world.use { session, now in
            for _ in 0..<count {
                _ = session.append(record, to: "t", from: Submitter(task), receipt: receipt, at: now)
            }
        }
        while !world.client.isIdle, try world.advance() {}
    }

    private func flushFails(in task: String) -> Bool {
        world.client.takeFailure(for: Submitter(task)) != nil
    }

    @Test func `a failure reaches its submitter however many tasks flush first`() throws {
        world.broker.refusals = [.invalidRecord]
        try submit(as: "first")
        #expect(flushFails(in: "second") && !flushFails(in: "second"))
        world.now = world.now.adding(milliseconds: 3_600_000)
        #expect(!flushFails(in: "third") && flushFails(in: "first") && !flushFails(in: "first"))
    }

    @Test func `a failure that nobody waits for fails one other flush`() throws {
        world.broker.refusals = [.invalidRecord]
        try submit(as: "child")
        #expect((0..<50).filter { flushFails(in: "task \($0)") } == [0])
    }

    @Test(arguments: [false, true])
    func `a failure fails another flush only if its receipt is released unread`(isRead: Bool) throws {
        world.broker.refusals = [.invalidRecord]
        let receipt = ReceiptUse()
        try submit(as: "first", count: 100, receipt: receipt)
        #expect(!flushFails(in: "second"))
        receipt.beginWait()
        if !isRead { receipt.cancelWait() }
        receipt.release()
        #expect(flushFails(in: "second") == !isRead && flushFails(in: "first"))
    }

    @Test func `a failure without an owner fails each flush that waits for its record, and no later one`()
        throws
    {
        world.broker.refusals = [.invalidRecord]
        world.use { session, now in
            session.flush(for: Submitter("earlier")) {}
            for number in 0..<3 {
                _ = session.append(
                    RecordToSend(value: [], timestamp: 0), to: "t",
                    from: Submitter("parent \(number)"), at: now)
                session.flush(for: Submitter("child \(number)")) {}
            }
        }
        try submit(as: "task", count: 0)
        #expect((0..<3).allSatisfy { flushFails(in: "child \($0)") })
        #expect(!flushFails(in: "earlier") && !flushFails(in: "later"))
    }

    @Test func `a failure fails at most one of the flushes that wait for records of their own`() throws {
        var record = RecordToSend(value: [], timestamp: 0)
        world.use { session, now in
            record.partition = 99
            _ = session.append(record, to: "t", from: Submitter("busy"), at: now)
            record.partition = 1
            for number in 0..<50 {
                _ = session.append(record, to: "t", from: Submitter("task \(number)"), at: now)
                session.flush(for: Submitter("task \(number)")) {}
            }
        }
        try submit(as: "task", count: 0)
        #expect((0..<50).count { flushFails(in: "task \($0)") } == 1 && flushFails(in: "busy"))
    }

    @Test func `a failure is left to its submitter while that flushes`() throws {
        world.broker.refusals = [.invalidRecord]
        try submit(as: "first")
        world.client.flush(for: Submitter("first")) {}
        #expect(!flushFails(in: "second"))
        world.client.cancelFlush(of: Submitter("first"))
        #expect(flushFails(in: "second"))
    }

    @Test func `a close reports an old failure that only another task has seen`() throws {
        world.broker.refusals = [.invalidRecord]
        try submit(as: "child")
        #expect(flushFails(in: "other"))
        world.now = world.now.adding(milliseconds: 3_600_000)
        world.client.close(by: world.now)
        #expect(!flushFails(in: "other"))
        #expect(world.client.takeFailure(for: Submitter("parent"), isClose: true) != nil)
    }

    @Test func `a failure that its submitter has seen concerns no other task`() throws {
        world.broker.refusals = [.invalidRecord]
        try submit(as: "first")
        #expect(flushFails(in: "first") && !flushFails(in: "second"))
    }

    @Test(arguments: [false, true])
    func `a transaction takes a new epoch after a commit that was sent twice`(isRetried: Bool) throws {
        world = FakeWorld(
            ProducerSession(
                cluster: world.client.cluster.settings, Producer.Settings(), transactions: ("id", 60_000)),
            FakeBroker(partitions: 1))
        func begin() throws {
            var hasBegun = false
            world.use { session, _ in session.begin { _ in hasBegun = true } }
            while !hasBegun, try world.advance() {}
        }
        try begin()
        try submit(as: "task")
        world.use { session, _ in session.commit(with: nil) { _ in } }
        if isRetried { world.cutAll() }
        try begin()
        #expect(world.broker.seen.count { $0 == InitProducerIdRequest.apiKey } == (isRetried ? 2 : 1))
    }

    @Test func `a large record gets the next room in a full buffer`() throws {
        var settings = Producer.Settings()
        settings.bufferBytesMax = 32 << 10
        world = FakeWorld(
            ProducerSession(cluster: world.client.cluster.settings, settings), FakeBroker(partitions: 1))
        try submit(as: "task")
        world.use { session, now in
            func append(_ count: Int) -> Bool {
                session.append(
                    RecordToSend(value: Array(repeating: 0, count: count), timestamp: 0), to: "t",
                    from: Submitter("task"), at: now)
            }
            while append(100) {}
            #expect([20_000, 20_000, 0].map(append) == [true, false, false])
        }
        try submit(as: "task", count: 0)
        #expect(world.client.isIdle && !flushFails(in: "task"))
    }

    @Test func `records without a key spread long before a large batch would fill`() throws {
        for _ in 0..<250 { try submit(as: "task", count: 10) }
        #expect(
            world.broker.logs.count { $0.end > 0 } >= 5 && world.broker.logs.flatMap(\.batches).count == 250)
    }
}
