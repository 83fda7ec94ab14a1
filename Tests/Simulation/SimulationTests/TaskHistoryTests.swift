import Simulation
import Testing
import Vocabulary

private func at(_ milliseconds: Int64) -> Instant { Instant(nanoseconds: milliseconds * 1_000_000) }

/// The model accepts what delays and lost responses can explain, and nothing else. Locks last 1000 ms.
struct TaskHistoryTests {
    private var history = TaskHistory(
        ShareRules(deliveryLimit: 3, backoffMs: 100, readsCommitted: true, deadLetters: .withContents))

    /// Alice has fetched the task between 0 and 50 ms.
    init() throws { try history.add(TaskHistory.Delivery(to: "alice", count: 1, during: at(0)...at(50))) }

    private mutating func send(_ verdict: TaskHistory.Verdict, at time: Int64, lastGrant: Instant = at(50)) {
        history.add(
            TaskHistory.Acknowledgement(verdict, of: 1, by: "alice", at: at(time), lastGrant: lastGrant))
    }

    /// The rule that a delivery to Bob would break.
    private func ruleBroken(at time: Int64, count: Int = 2, spreadMs: Int64 = 0, sessionEnd: Instant? = nil)
        -> String?
    {
        var copy = history
        let delivery = TaskHistory.Delivery(to: "bob", count: count, during: at(time - 10)...at(time))
        do { try copy.add(delivery, clockSpreadMs: spreadMs) { _ in sessionEnd } } catch { return error.rule }
        return nil
    }

    @Test func `another member waits for the lock and the backoff`() {
        #expect(ruleBroken(at: 900) == "one member at a time holds a task")
        #expect(ruleBroken(at: 1050) == "a retry waits for its backoff")
        #expect(ruleBroken(at: 1100) == nil)
        #expect(ruleBroken(at: 900, spreadMs: 200) == nil)
        #expect(ruleBroken(at: 900, sessionEnd: at(700)) == nil)
    }

    @Test mutating func `a release without a response may have applied, and a refused one has not`() {
        send(.release, at: 100)
        #expect(ruleBroken(at: 300) == nil)
        history.refuse("alice")
        #expect(ruleBroken(at: 300) == "one member at a time holds a task")
    }

    @Test mutating func `only a confirmed renewal extends the lock`() throws {
        send(.renew, at: 800)
        #expect(ruleBroken(at: 1200) == nil)
        try history.confirm("alice", at: at(810))
        #expect(ruleBroken(at: 1200) == "one member at a time holds a task")
    }

    @Test mutating func `only a confirmed accept ends the deliveries`() throws {
        send(.accept, at: 100)
        #expect(ruleBroken(at: 2000) == nil)
        try history.confirm("alice", at: at(110))
        #expect(ruleBroken(at: 2000) == "a finished task is not delivered again")
        #expect(throws: Violation.self) { try history.checkDeadLetter(.exhausted, deliveryCount: 3) }
    }

    @Test mutating func `an accepted task can be accepted again, but not rejected`() throws {
        for time: Int64 in [100, 200] {
            send(.accept, at: time)
            try history.confirm("alice", at: at(time + 10))
        }
        send(.reject, at: 300)
        #expect(throws: Violation.self) { try history.confirm("alice", at: at(310)) }
    }

    @Test func `delivery counts may skip, but not repeat or exceed the limit`() {
        #expect(ruleBroken(at: 2000, count: 3) == nil)
        #expect(ruleBroken(at: 2000, count: 1) == "the delivery count rises with each delivery")
        #expect(ruleBroken(at: 2000, count: 4) == "the delivery count stays within its limit")
    }

    @Test
    mutating func `a former holder can acknowledge only if a lost fetch may have locked the task again`()
        throws
    {
        try history.add(TaskHistory.Delivery(to: "bob", count: 2, during: at(1200)...at(1210)))
        send(.release, at: 3000, lastGrant: .distantFuture)
        try history.confirm("alice", at: at(3010))
        send(.release, at: 3100)
        #expect(throws: Violation.self) { try history.confirm("alice", at: at(3110)) }
    }

    @Test mutating func `after a change of settings, either revision may apply`() throws {
        history = TaskHistory(
            ShareRules(deliveryLimit: 2, backoffMs: 400, readsCommitted: true, deadLetters: .withContents),
            ShareRules(
                deliveryLimit: 4, backoffMs: 50, readsCommitted: true, deadLetters: .withContents,
                lockMs: 3000))
        try history.add(TaskHistory.Delivery(to: "alice", count: 1, during: at(0)...at(50)))
        #expect(ruleBroken(at: 1020) == "a retry waits for its backoff")
        #expect(ruleBroken(at: 1050, count: 4) == nil)
        #expect(ruleBroken(at: 1050, count: 5) == "the delivery count stays within its limit")
        try history.checkDeadLetter(.exhausted, deliveryCount: 2)
        #expect(throws: Violation.self) { try history.checkDeadLetter(.exhausted, deliveryCount: 1) }
    }

    @Test mutating func `a dead letter needs its cause`() throws {
        #expect(throws: Violation.self) { try history.checkDeadLetter(.rejected, deliveryCount: 1) }
        #expect(throws: Violation.self) { try history.checkDeadLetter(.exhausted, deliveryCount: 2) }
        send(.reject, at: 100)
        try history.checkDeadLetter(.rejected, deliveryCount: 1)
    }
}
