import Records
import Testing
import Vocabulary

@testable import CommitLog

@Suite struct EmptyBatchFetchTests {
    /// In `layout`, `r` is a batch with one record, `e` an empty batch, and `|` the end of a segment.
    private func makeReplica(_ layout: String) throws -> CompactedReplica {
        let replica = try CompactedReplica()
        let batch = replica.batch(["key": "value"])
        for symbol in layout {
            switch symbol {
            case "|": try replica.roll()
            case "e": try replica.append(emptyBatch(like: header(batch)))
            default: try replica.append(batch)
            }
        }
        return replica
    }

    private func firstOffset(
        _ replica: CompactedReplica, _ range: Range<Int>, maxBytes: Int, isConsumer: Bool
    ) throws -> Int? {
        let located = try replica.log.reader.locate(
            from: Offset(Int64(range.lowerBound)), maxBytes: maxBytes, bound: Offset(Int64(range.upperBound)),
            minOneBatch: true, skipsUnreadable: isConsumer)
        switch located {
        case .nothing: return nil
        case .slice(let slice): return Int(slice.firstOffset.value)
        case .lookUp(let lookUp): return try lookUp.run(mayWait: true).map { Int($0.firstOffset.value) }
        }
    }

    @Test(arguments: [("reer", 1), ("rereer", 3), ("eerree", 4), ("rere", 4), ("ee", 2)], [false, true])
    func aSliceCanEndBeforeAdjacentEmptyBatches(log: (layout: String, end: Int), restarts: Bool) throws {
        let replica = try makeReplica(log.layout)
        if restarts { try replica.restart(at: 0, clean: true) }
        let located = try replica.log.reader.locate(
            from: 0, maxBytes: 4096, bound: replica.log.endOffset, minOneBatch: true, skipsUnreadable: true,
            verifies: true)
        guard case .lookUp(var lookUp) = located else {
            Issue.record("only a lookup sees empty batches")
            return
        }
        #expect(try lookUp.run(mayWait: true)?.verifiedEnd == replica.log.endOffset)
        lookUp.avoidAdjacentEmptyBatches()
        #expect(try lookUp.run(mayWait: true)?.verifiedEnd == Offset(Int64(log.end)))
    }

    @Test func aWaitingFetchDoesNotAddAnEmptyBatchToAnother() throws {
        let replica = try makeReplica("reer")
        func slice(upTo bound: Offset, after earlier: LogSlice?) throws -> LogSlice? {
            let located = try replica.log.reader.locate(
                from: 0, maxBytes: 4096, bound: bound, minOneBatch: true, skipsUnreadable: true,
                verifies: true)
            guard case .lookUp(var lookUp) = located else { return nil }
            lookUp.avoidAdjacentEmptyBatches()
            lookUp.verified = earlier
            return try lookUp.run(mayWait: true)
        }
        let first = try slice(upTo: 2, after: nil)
        #expect(first?.verifiedEnd == 2)
        #expect(try slice(upTo: 4, after: first)?.verifiedEnd == 2)
    }

    @Test(arguments: ["re|r", "ee|e|er", "eereer", "ree|", "e|ee"], [false, true])
    func onlyConsumersSkipLeadingEmptyBatches(layout: String, restarts: Bool) throws {
        let replica = try makeReplica(layout)
        if restarts { try replica.restart(at: 0, clean: true) }
        let batches = Array(layout.filter { $0 != "|" })
        for from in batches.indices {
            for last in from..<batches.count {
                let range = from..<last + 1
                let expected = batches[range].firstIndex(of: "r") ?? last
                for maxBytes in [1, 4096] {
                    #expect(try firstOffset(replica, range, maxBytes: maxBytes, isConsumer: true) == expected)
                    #expect(try firstOffset(replica, range, maxBytes: maxBytes, isConsumer: false) == from)
                }
            }
        }
    }
}
