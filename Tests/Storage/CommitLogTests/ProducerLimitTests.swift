import SimulatedDisk
import Testing
import Vocabulary

@testable import CommitLog

struct ProducerLimitTests {
    private let account = MemoryAccount(limit: 100_000)

    private func makeLog(_ topic: String, in other: MemoryAccount? = nil) throws -> Log {
        let disk = SimulatedDisk()
        var warnings: [String] = []
        return try Log.create(
            disk: disk, checkpoints: try Checkpoints.load(disk, &warnings, producerMemory: other ?? account),
            topicPartition: TopicPartition(topic: topic, partition: 0), topicID: topicID, config: LogConfig(),
            now: 0)
    }

    private func isAccepted(_ id: Int64, _ sequence: Int32 = 0, by log: Log) throws -> Bool {
        let end = log.endOffset
        try log.append(batch(producer: Producer(id: id, sequence: sequence)), now: 0)
        return log.endOffset > end
    }

    @Test func `a crowded log refuses new producers until its idle ones expire, and spares the other logs`()
        throws
    {
        let (crowded, other) = (try makeLog("crowded"), try makeLog("other"))
        let accepted = try (0..<1000).count { try isAccepted(Int64($0), by: crowded) }
        #expect((100..<400).contains(accepted) && account.refusals == 1000 - accepted)
        #expect(try isAccepted(0, 1, by: crowded))
        #expect(try isAccepted(2000, by: other))
        crowded.expireProducers(now: 599_999)
        #expect(crowded.producerCount == accepted)
        for log in [crowded, other] { log.expireProducers(now: 600_000) }
        #expect(crowded.producerCount == 0 && other.producerCount == 1)
        #expect(try isAccepted(2001, by: crowded))
    }

    @Test(arguments: stride(from: 100_000, to: 200_000, by: 10_000).map { $0 })
    func `the growth of a crowded table leaves room for another log`(limit: Int) throws {
        let account = MemoryAccount(limit: limit)
        let (crowded, other) = (try makeLog("crowded", in: account), try makeLog("other", in: account))
        for id in Int64(0)..<1000 { _ = try isAccepted(id, by: crowded) }
        #expect(try isAccepted(0, by: other) && account.isLow)
        #expect(try !isAccepted(1000, by: crowded))
    }

    @Test func `a coordinator's log refuses nothing, and a deleted log counts for nothing`() throws {
        do {
            let log = try makeLog(TopicName.consumerOffsets)
            #expect(try (0..<500).allSatisfy { try isAccepted(Int64($0), by: log) })
            let other = try makeLog("other")
            #expect(try (0..<10).count { try isAccepted(Int64($0), by: other) } == 6)
            withExtendedLifetime(log) { #expect(account.bytes > account.limit) }
        }
        #expect(account.bytes == 0)
    }
}
