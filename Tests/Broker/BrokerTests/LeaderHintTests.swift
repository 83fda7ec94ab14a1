import HashTreeCollections
import Messages
import Metadata
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions

/// Who asks the wrong broker is told which is the right one (KIP-951).
struct LeaderHintTests {
    let harness = LoopHarness()

    /// A topic whose second partition another broker leads.
    private func spreadTopic() throws -> Topic {
        let here = try harness.addTopic("t")
        var image = ClusterImage()
        let endpoint = BrokerEndpoint(name: "PLAINTEXT", host: "other.example", port: 9099, securityProtocol: 0)
        let other = BrokerRegistration(
            id: 7, epoch: 1, incarnation: .zero, endpoints: [endpoint], rack: "r1", isFenced: false)
        image.replay(.brokerRegistered(other), at: 0)
        image.replay(.topicCreated(here.id, name: "t", at: 0), at: 1)
        for (index, leader) in [harness.broker.config.nodeID, 7].enumerated() {
            var state = PartitionState(replicas: [leader], directories: [.zero], isr: [leader], leader: leader)
            state.leaderEpoch = 3
            image.replay(.partitionCreated(TopicIDPartition(topic: here.id, partition: Int32(index)), state), at: Offset(Int64(index) + 2))
        }
        let topic = Topic(name: "t", id: here.id, config: here.config, partitions: here.partitions + [nil])
        harness.broker.topology.update { topology in
            topology.image = image
            topology.insert(topic)
        }
        return topic
    }

    @Test func `a producer is told the leader and where it is reached`() throws {
        let topic = try spreadTopic()
        var request = makeProduce(topic, makeBatch(["a"]))
        request.topicData[0].partitionData[0].index = 1
        let answer = try harness.ask(request, from: harness.connect())
        let part = answer.responses[0].partitionResponses[0]
        #expect(part.errorCode == ErrorCode.notLeaderOrFollower.rawValue)
        #expect(part.currentLeader.leaderId == 7 && part.currentLeader.leaderEpoch == 3)
        #expect(answer.nodeEndpoints.map(\.nodeId) == [7])
        #expect(answer.nodeEndpoints.first?.host == "other.example" && answer.nodeEndpoints.first?.port == 9099)
        #expect(answer.nodeEndpoints.first?.rack == "r1")
    }

    @Test func `a consumer is told the same, at once`() throws {
        let topic = try spreadTopic()
        var request = makeFetch(topic, from: 0, maxWaitMs: 500, minBytes: 1)
        request.topics[0].partitions[0].partition = 1
        let answer = try harness.ask(request, from: harness.connect())
        let part = answer.responses[0].partitions[0]
        #expect(part.errorCode == ErrorCode.notLeaderOrFollower.rawValue)
        #expect(part.currentLeader.leaderId == 7)
        #expect(answer.nodeEndpoints.map(\.nodeId) == [7])
    }
}
