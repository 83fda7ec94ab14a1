import Ports
import Records
import SimulatedDisk
import Testing
import Vocabulary

@testable import CommitLog

struct LogPrefixTests {
    @Test(arguments: [250, 400, 2000])
    func `downloaded batches are readable in segments of any size`(segmentBytes: Int) throws {
        let disk = SimulatedDisk()
        let stored = try StoredPartition(disk)
        let log = stored.log
        func readEach() throws -> [[UInt8]] {
            try (0..<14).map { try log.reader.batches(from: Offset($0), maxBytes: 1) }
        }
        try stored.append(14)
        try stored.checkpoint()
        let batches = try readEach()
        _ = try log.evict(before: 12, now: 0)
        try #require(log.firstSegmentOffset == 12)

        var config = log.config
        config.segmentBytes = .init(segmentBytes)
        let prefix = try LogPrefix(of: partition, topicID, config: config, on: disk, start: 0, now: 0)
        for batch in batches[..<12] { try prefix.append(batch, now: 0) }
        try prefix.prepend(to: log, start: 0, aborted: [], now: 0)
        prefix.discard()
        #expect(try readEach() == batches)
        try stored.stop()
        #expect(try StoredPartition(disk).log.startOffset == 0)
    }

    @Test func `a cancelled eviction leaves no start offset in the checkpoint`() throws {
        let stored = try StoredPartition(SimulatedDisk())
        try stored.append(14)
        try stored.checkpoint()
        let checkpoints = try #require(stored.log.checkpoints)
        try checkpoints.willDelete(partition, topicID, below: 12)
        try stored.log.cancelEviction()
        #expect(checkpoints.marks(of: partition, topicID).startOffset == 0)
        try stored.stop()
    }

    @Test func `batches before the start are served again only if their epochs match`() throws {
        let stored = try StoredPartition(SimulatedDisk())
        let log = stored.log
        for offset in Int64(0)..<3 {
            var builder = BatchBuilder()
            builder.append(timestamp: 0, key: nil, value: [1])
            var batch = builder.finish()
            batch.withUnsafeMutableBytes { stamp($0, baseOffset: offset, leaderEpoch: Int32(offset)) }
            _ = try log.appendAsFollower(batch, now: 0)
        }
        _ = try log.evict(before: 2, now: 0)
        try #require(log.firstSegmentOffset == 0)
        let epochs = (Int32(0)..<3).map { (epoch: LeaderEpoch($0), start: Offset(Int64($0))) }

        #expect(throws: LogError.self) {
            try log.verifyHiddenBatches(from: 0, expected: [epochs[0], epochs[2]])
        }
        try log.verifyHiddenBatches(from: 0, expected: epochs)
        try log.lowerStart(to: 0)
        #expect(epochs.map { log.reader.history.epoch(at: $0.start) } == epochs.map(\.epoch))
        try stored.stop()
    }
}
