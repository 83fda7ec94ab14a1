import CommitLog
import Messages
import Metadata
import Ports
import Records
import SimulatedDisk
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions
@testable import Replicas

extension BrokerHarness {
    /// Topic t is alone on the second of two disks, and topic other is on the first.
    static func withTopicOnSecondDisk(
        _ configs: [String: String] = [:], journals: [SimulatedDisk] = [],
        _ change: (inout BrokerConfig) -> Void = { _ in }
    ) throws -> BrokerHarness {
        let harness = try BrokerHarness(
            disks: [SimulatedDisk(name: "a"), SimulatedDisk(name: "b")], journals: journals
        ) {
            $0.properties["log.scrub.interval.ms"] = "0"
            change(&$0)
        }
        try harness.createTopic("other")
        try harness.createTopic("t", configs: configs)
        try #require(harness.disks[1].exists("t-0"))
        return harness
    }

    func replica(of topic: String) throws -> Partition {
        try #require(broker.topology.current().byName[topic]?.partition(0))
    }

    func pass(seconds: Int) { for _ in 0..<seconds { advance(milliseconds: 1000) } }

    func crashAndRestart(_ kind: SimulatedDisk.Crash) throws {
        var generator = SeededGenerator(seed: 1)
        for disk in disks { disk.crash(kind, using: &generator) }
        try restart()
    }

    /// The records in batches with valid checksums, up to the first other one.
    func intactRecords(in topic: String) throws -> Int {
        let bytes = try replica(of: topic).reader?.batches(from: 0, maxBytes: 8 << 20) ?? []
        var (count, at) = (0, 0)
        while at < bytes.count, let header = try? BatchHeader(bytes.span.bytes, at: at),
            batchChecksumHolds(bytes.span.bytes.extracting(at..<at + header.sizeInBytes), header: header)
        {
            (count, at) = (count + Int(header.recordCount), at + header.sizeInBytes)
        }
        return count
    }

    func produced() throws -> ProduceResponse.PartitionProduceResponse? {
        try answer(to: ProduceRequest.self, version: 9)?.responses[0].partitionResponses[0]
    }
}
