import HashTreeCollections
import Metadata
import Testing
import Vocabulary

/// How partitions are spread over several brokers.
struct PlacementTests {
    private func cluster(properties: [String: String] = [:]) throws -> Cluster {
        try Cluster.of(3, properties: properties)
    }

    private func grow(_ cluster: inout Cluster, _ request: NewPartitions) throws -> MetadataError? {
        let reply = try cluster.run(.createPartitions([request], validateOnly: false))
        guard case .partitionsCreated(let results) = reply else { return nil }
        return results[0].error
    }

    /// How many partitions each broker leads.
    private func led(_ cluster: Cluster) -> [BrokerID: Int] {
        cluster.image.partitions.values.reduce(into: [:]) { $0[$1.leader, default: 0] += 1 }
    }

    @Test func `who asks a lone broker for more is told that there are not as many`() throws {
        var cluster = try Cluster.of(1)
        let refusal = try cluster.refusal(NewTopic(name: "a", replicationFactor: 3))
        #expect(refusal?.code == .invalidReplicationFactor)
        #expect(refusal?.message.contains("only 1 broker(s) are registered") == true)
    }

    @Test(arguments: [1, 2, 3, 7, 30, 100] as [Int32])
    func `partitions are spread over all active brokers, none has two more than another`(count: Int32) throws
    {
        var cluster = try cluster()
        try cluster.create(NewTopic(name: "a", partitionCount: count))
        let counts = (1...3).map { led(cluster)[BrokerID(Int32($0))] ?? 0 }
        #expect(counts.reduce(0, +) == Int(count))
        #expect((counts.max() ?? 0) - (counts.min() ?? 0) <= 1, "\(counts)")
    }

    @Test func `partitions added later even out what is there, also what was placed by hand`() throws {
        var cluster = try cluster()
        try cluster.create(NewTopic(name: "a", assignments: [(0, [1]), (1, [1]), (2, [2])]))
        #expect(try grow(&cluster, NewPartitions(topic: "a", count: 6)) == nil)
        #expect(led(cluster) == [1: 2, 2: 2, 3: 2])
    }

    @Test func `fenced brokers and those that shut down get none`() throws {
        var cluster = try Cluster.of(5)
        try cluster.fence(2)
        try cluster.run(.startBrokerShutdown(4, epoch: cluster.epoch(4)))
        try cluster.create(NewTopic(name: "a", partitionCount: 30))
        #expect(led(cluster) == [1: 10, 3: 10, 5: 10])
        #expect(try grow(&cluster, NewPartitions(topic: "a", count: 60)) == nil)
        #expect(led(cluster) == [1: 20, 3: 20, 5: 20])
    }
}
