import Records
import Testing
import Vocabulary

@testable import CommitLog

struct EpochCheckTests {
    private var check = EpochCheck()

    /// The batch follows one of epoch 4, and the leader has epoch 8.
    private mutating func counted(_ epoch: Int32, before next: Int32?, atMs time: Int64 = 0) throws -> Int32?
    {
        func header(_ epoch: Int32) throws -> BatchHeader {
            var builder = BatchBuilder()
            builder.append(timestamp: 0, key: nil, value: [1])
            let bytes = builder.finish()
            var header = try BatchHeader(bytes.span.bytes)
            header.partitionLeaderEpoch = epoch
            return header
        }
        return try check.epoch(
            of: header(epoch), after: LeaderEpoch(4), before: next.map(header), max: LeaderEpoch(8),
            now: Timestamp(milliseconds: time))
    }

    @Test mutating func `an epoch must lie between its neighbours, or equal one`() throws {
        let inner = try (0...9).compactMap { try counted($0, before: 6) }
        let last = try (0...9).compactMap { try counted($0, before: nil) }
        let falling = try (0...9).compactMap { try counted($0, before: 2) }
        #expect(inner == [4, 5, 6] && last == [4, 5, 6, 7, 8] && falling == [2, 4])
    }

    @Test mutating func `a batch that is not repaired is copied as part of the previous epoch`() throws {
        let results = try [0, EpochCheck.patienceMs - 1, EpochCheck.patienceMs].map {
            try counted(9, before: nil, atMs: $0)
        }
        #expect(results == [nil, nil, 4])
    }
}
