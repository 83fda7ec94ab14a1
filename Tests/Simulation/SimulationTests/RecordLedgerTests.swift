import Messages
import Records
import Testing

@testable import Simulation

struct RecordLedgerTests {
    private let log = RecordLedger(
        TopicSpec("t"), partition: 0, hasClockSkew: false, world: World(seed: 1, brokers: 1))

    /// Records 0 to 8 were sent, and the first two acknowledged.
    init() throws {
        for id in 0..<9 { log.add([Self.batch(id, at: 0).record], in: nil) }
        for id in 0..<2 { try acknowledge(id, at: Int64(id)) }
    }

    private static func batch(_ id: Int, at offset: Int64) -> (record: KeyedRecord, bytes: [UInt8]) {
        var builder = BatchBuilder()
        let record = builder.append(id: id, key: id, value: [1], timestamp: 0, schedule: nil)
        return (record, withUnsafeBytes(of: offset.bigEndian, Array.init) + builder.finish().dropFirst(8))
    }

    private func acknowledge(_ id: Int, at offset: Int64) throws {
        try log.acknowledge(log.entries[id].record, at: offset)
    }

    /// - Parameter ids: by offset.
    private func fetched(_ ids: [Int64: Int]) throws -> FetchedRange {
        var (range, data) = (FetchedRange(from: 0), FetchResponse.PartitionData())
        data.records = ids.sorted { $0.key < $1.key }.flatMap { Self.batch($1, at: $0).bytes }
        try range.add(data, mayHaveGaps: true, scratch: CodecScratch())
        return range
    }

    @Test func `records without a response may lie between acknowledged ones`() throws {
        try acknowledge(5, at: 3)
        try log.check(fetched([0: 0, 1: 1, 2: 4, 3: 5]), readsCommitted: true)
        try log.check(end: 4, known: log.end)
        #expect(log.end == 4 && log[2]?.record.id == 4)
    }

    @Test(
        arguments: [[0: 0, 1: 3], [0: 0, 1: 1, 2: 0], [0: 0, 1: 1, 2: 77], [0: 0, 2: 4]] as [[Int64: Int]])
    func `a changed, repeated, unknown or missing record is a violation`(ids: [Int64: Int]) {
        #expect(throws: Violation.self) { try log.check(fetched(ids), readsCommitted: true) }
    }

    @Test func `a shortened log and a reused offset are violations`() {
        #expect(throws: Violation.self) { try log.check(end: 1, known: log.end) }
        #expect(throws: Violation.self) { try log.check(logStart: 1) }
        #expect(throws: Violation.self) { try acknowledge(4, at: 1) }
    }

    @Test(arguments: [false, true])
    func `swapped batches of one producer are a violation`(seesLaterFirst: Bool) throws {
        log.requireOrder(log.entries[2].record, log.entries[3].record)
        let (first, second) = seesLaterFirst ? (3, 2) : (2, 3)
        try acknowledge(first, at: Int64(5 - first))
        #expect(throws: Violation.self) { try acknowledge(second, at: Int64(5 - second)) }
    }

    @Test func `a record follows those that were acknowledged before it was sent`() throws {
        try acknowledge(2, at: 5)
        log.add([Self.batch(9, at: 0).record], in: nil)
        #expect(throws: Violation.self) { try acknowledge(9, at: 4) }
        try acknowledge(9, at: 6)
    }

    @Test func `a refused record must not be read`() throws {
        try log.refuse(2)
        #expect(throws: Violation.self) { try log.check(fetched([0: 0, 1: 1, 2: 2]), readsCommitted: true) }
        #expect(throws: Violation.self) { try log.refuse(1) }
    }

    @Test func `retention excuses a repeat or a hole only below a real log start`() throws {
        log.loss.hasSizeLimit = true
        let copy = PromotedCopy(try fetched([0: 0]), of: log, momentMs: .max)
        #expect(throws: Violation.self) { try copy.check(mayLackTombstones: false) }
        #expect(throws: Violation.self) { try acknowledge(0, at: 2) }
        log.replicasStart = { 2 }
        try copy.check(mayLackTombstones: false)
        try acknowledge(0, at: 2)
    }

    @Test func `a re-created topic has neither the old records nor the old trims`() throws {
        log.willSendOnce(0)
        log.loss.willTrim(before: 2, atMs: 0)
        log.loss.didTrim(before: 2, newStart: 2)
        log.topicWasRecreated()
        #expect(throws: Violation.self) { try acknowledge(0, at: 0) }
        try acknowledge(2, at: 0)
        #expect(throws: Violation.self) { try log.check(logStart: 1) }
    }

    @Test func `a promoted copy must have what was acknowledged before the promotion`() throws {
        let (copy, nowMs) = (try fetched([0: 0]), log.world.wallClockMs)
        try PromotedCopy(copy, of: log, momentMs: nowMs).check(mayLackTombstones: false)
        #expect(throws: Violation.self) {
            try PromotedCopy(copy, of: log, momentMs: nowMs + 1).check(mayLackTombstones: false)
        }
    }
}
