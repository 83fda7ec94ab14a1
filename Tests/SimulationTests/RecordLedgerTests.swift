import Testing
import Vocabulary

@testable import Simulation

/// The ledger accepts what compaction, retention and the operator may do, and nothing else.
struct RecordLedgerTests {
    private let world = World(seed: 1, brokers: 1)
    private let log: RecordLedger
    private let transaction = ModelTransaction()
    private var records: [KeyedRecord] = []

    /// Key 1 is overwritten at offset 1, and again by a transaction at 4. Key 2 is written at 2 and deleted at 3.
    init() throws {
        var spec = TopicSpec("t", .compactDelete)
        spec.retentionMs = 4000
        log = RecordLedger(spec, partition: 0, hasClockSkew: false, world: world)
        for (id, key) in [1, 1, 2, 2, 1].enumerated() {
            records.append(
                KeyedRecord(id: id, key: key, valueChecksum: id == 3 ? nil : 7, timestamp: world.wallClockMs))
            log.add([records[id]], in: id == 4 ? transaction : nil)
            try log.acknowledge(records[id], at: Int64(id))
        }
    }

    private func pass(ms: Int64) { _ = world.next(before: world.now.adding(milliseconds: ms)) }

    private func brokenRule(_ offsets: [Int64], filtered: [Int64] = [], start: Int64 = 0) -> String? {
        var replica = ReplicaContents(logEnd: 6)
        replica.logStart = start
        replica.records = offsets.map { ($0, records[Int($0)]) }
        replica.committed = Set(offsets).subtracting(filtered)
        do { try CompactionRules(log: log).check(replica) } catch { return error.rule }
        return nil
    }

    @Test func `only a committed record replaces an earlier one`() {
        #expect(brokenRule([1, 3]) == nil)
        #expect(brokenRule([0, 3]) == "the latest record of a key stays")
        transaction.requestCommit()
        #expect(brokenRule([3, 4]) == nil)
    }

    @Test func `a tombstone goes only after its retention time and its values`() {
        #expect(brokenRule([1]) == "the latest record of a key stays")
        pass(ms: 1000)
        #expect(brokenRule([1]) == nil)
        #expect(brokenRule([1, 2]) == "deleted keys stay deleted")
    }

    @Test func `replicas agree on the outcome of a transaction`() {
        pass(ms: 1000)
        #expect(brokenRule([1, 4]) == "a transaction has one outcome")
        transaction.requestCommit()
        #expect(brokenRule([1, 4]) == nil)
        #expect(brokenRule([1, 4], filtered: [4]) == "a transaction has one outcome")
    }

    @Test func `the log start moves by DeleteRecords, and not back`() {
        #expect(brokenRule([3], start: 2) == "the latest record of a key stays")
        log.loss.willTrim(before: 2, atMs: world.wallClockMs)
        #expect(brokenRule([3], start: 2) == nil)
        #expect(brokenRule([1, 3]) == nil)
        log.loss.didTrim(before: 2)
        #expect(brokenRule([1, 3]) == "deleted records stay deleted")
    }

    @Test func `a consumer may miss only what retention or the operator has given up`() throws {
        #expect(throws: Violation.self) { try log.check(logStart: 2) }
        log.loss.givenUpEnd = 2
        try log.check(logStart: 2)
        #expect(throws: Violation.self) { try log.check(logStart: 4) }
        pass(ms: 4000)
        try log.check(logStart: 4)
    }

    @Test func `a retried batch keeps its offset, unless its topic was re-created`() throws {
        #expect(throws: Violation.self) { try log.place(records[1], at: 6) }
        log.beginUncertainty()
        log.endUncertainty(keepingBefore: 0)
        try log.place(records[1], at: 0)
        #expect(log.end == 1)
    }
}
