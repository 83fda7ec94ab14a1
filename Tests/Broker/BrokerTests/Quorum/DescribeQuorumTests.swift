import Messages
import Testing
import Vocabulary

@testable import BrokerRuntime

/// DescribeQuorum as Kafka 4.3.1 answers it.
struct DescribeQuorumTests {
    private func describe(_ harness: BrokerHarness, version: Int16) throws -> DescribeQuorumResponse {
        var topic = DescribeQuorumRequest.TopicData()
        topic.topicName = "__cluster_metadata"
        topic.partitions = [DescribeQuorumRequest.PartitionData()]
        var request = DescribeQuorumRequest()
        request.topics = [topic]
        return try harness.ask(request, version: version)
    }

    @Test(arguments: [0, 1, 2] as [Int16]) func `every version is answered`(version: Int16) throws {
        let response = try describe(try BrokerHarness(), version: version)
        let partition = try #require(response.topics.first?.partitions.first)
        #expect(partition.errorCode == 0)
        #expect(partition.leaderId == 1)
        #expect(partition.currentVoters.map(\.replicaId) == [1])
        #expect(response.nodes.count == (version < 2 ? 0 : 1))
    }

    @Test func `a controller is shown by its own listener, or where there is none, where its clients are`() throws {
        let named = try BrokerHarness {
            $0.quorum.endpoint = BrokerConfig.Endpoint(listener: "QUORUM", host: "controller.example", port: 9093)
        }
        let listener = try #require(try describe(named, version: 2).nodes.first?.listeners.first)
        #expect((listener.name, listener.host, listener.port) == ("QUORUM", "controller.example", 9093))
        let bare = try #require(try describe(try BrokerHarness(), version: 2).nodes.first?.listeners.first)
        #expect((bare.name, bare.host, bare.port) == ("CONTROLLER", "broker.example", 9092))
    }
}
