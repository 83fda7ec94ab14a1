import Records
import Testing
import Vocabulary

@testable import CommitLog

/// The largest timestamp of a log belongs to a record that consumers can still read.
struct RemovedTimestampTests {
    private func newest(in log: Log) throws -> Offset? {
        var lookUp = log.reader.maxTimestampLookUp(bound: log.endOffset, logEnd: log.endOffset)
        return try lookUp.finish()?.offset
    }

    @Test func `an emptied batch does not count`() throws {
        let replica = try CompactedReplica()
        try replica.write(["a": "1"])
        replica.now = 5
        try replica.write(["b": nil])
        try replica.roll()
        for time: Timestamp in [10, 2000] { try replica.compact(at: time) }
        #expect(try newest(in: replica.log) == 0)
    }

    @Test(arguments: [false, true]) func `records before the log start do not count`(rolls: Bool) throws {
        let replica = try CompactedReplica()
        let batches: [[Int64]] = [[9, 3, 8, 1], [7, 2], [4, 7, 5], [2]]
        for times in batches {
            var builder = BatchBuilder(codec: .lz4)
            for time in times { builder.append(timestamp: time, key: [1], value: [1]) }
            try replica.append(builder.finish())
            if rolls { try replica.roll() }
        }
        let times = batches.flatMap { $0 }
        for start in 0...times.count {
            try replica.log.deleteRecords(before: Offset(Int64(start)), now: 0)
            let expected = times[start...].max().flatMap { times[start...].firstIndex(of: $0) }
            #expect(try newest(in: replica.log).map { Int($0.value) } == expected, "from \(start)")
        }
    }
}
