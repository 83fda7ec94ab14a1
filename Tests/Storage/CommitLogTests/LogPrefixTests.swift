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
}
