import Coordinators
import Messages
import Testing
import Vocabulary

@testable import Groups

struct GroupDetailTests {
    private let caller = Caller(id: 0, version: 1, clientID: "c", host: "/h")

    @discardableResult
    private func heartbeat(_ fixture: Fixture, _ member: String, epoch: Int32, viewer: TopicViewer? = nil)
        -> ConsumerGroupHeartbeatResponse
    {
        var request = ConsumerGroupHeartbeatRequest()
        (request.groupId, request.memberId, request.memberEpoch) = ("g", member, epoch)
        (request.rebalanceTimeoutMs, request.topicPartitions, request.subscribedTopicRegex) = (
            10_000, [], "t.*"
        )
        defer { fixture.settle() }
        return fixture.shard.heartbeat(request, caller, viewer: viewer)
    }

    @Test func `a pattern takes new topics after its group was empty`() throws {
        let fixture = Fixture()
        #expect(heartbeat(fixture, "a", epoch: 0).memberEpoch == 1)
        try fixture.failOver()
        #expect(heartbeat(fixture, "a", epoch: 1).memberEpoch == 1)
        heartbeat(fixture, "a", epoch: -1)
        fixture.sleep(ms: 3000)
        let epoch = heartbeat(fixture, "b", epoch: 0).memberEpoch
        fixture.makeTopic("t", TopicID(high: 1, low: 1), 2)
        fixture.sleep(ms: 3000)
        #expect(
            heartbeat(fixture, "b", epoch: epoch).assignment?.topicPartitions.map(\.partitions) == [[0, 1]])
    }

    @Test func `a pattern that matches only hidden topics causes no rebalance`() {
        let fixture = Fixture { $0.consumer.authorizesPatterns = true }
        fixture.makeTopic("t", TopicID(high: 1, low: 1), 2)
        let viewer = TopicViewer(principal: "p", address: "h") { _, _ in false }
        heartbeat(fixture, "a", epoch: 0, viewer: viewer)
        fixture.sleep(ms: 3000)
        fixture.makeTopic("other", TopicID(high: 1, low: 2), 1)
        #expect(heartbeat(fixture, "a", epoch: 1, viewer: viewer).memberEpoch == 1)
        #expect(fixture.shard.describeConsumers("g").groupEpoch == 1)
    }

    @Test func `a classic member gets an id for a consumer group unless migration is disabled`() {
        let cases: [(ConsumerGroupSettings.Migration, ErrorCode)] = [
            (.downgrade, .memberIdRequired), (.disabled, .inconsistentGroupProtocol),
        ]
        for (policy, error) in cases {
            let fixture = Fixture { $0.consumer.migration = policy }
            heartbeat(fixture, "a", epoch: 0)
            #expect(fixture.joined(fixture.join(version: 5))?.errorCode == error.rawValue)
            #expect(fixture.joined(fixture.join("b", type: "connect"))?.memberId == "")
        }
    }

    @Test func `a new topic raises a share group's epoch once`() {
        let fixture = Fixture()
        func epoch(of member: String, after epoch: Int32) -> Int32 {
            var request = ShareGroupHeartbeatRequest()
            (request.groupId, request.memberId, request.memberEpoch, request.subscribedTopicNames) = (
                "g", member, epoch, ["t"]
            )
            return fixture.shard.shares.heartbeat(request, caller).memberEpoch
        }
        #expect([epoch(of: "a", after: 0), epoch(of: "b", after: 0)] == [2, 3])
        fixture.makeTopic("t", TopicID(high: 1, low: 1), 2)
        #expect([epoch(of: "a", after: 2), epoch(of: "b", after: 3)] == [4, 4])
    }

    @Test func `unknown topic ids come last in fetched offsets`() {
        let (fixture, known, unknown) = (Fixture(), TopicID(high: 1, low: 1), TopicID(high: 1, low: 2))
        fixture.makeTopic("t", known, 1)
        var request = OffsetFetchRequest.OffsetFetchRequestGroup()
        request.topics = [unknown, known].map {
            var topic = OffsetFetchRequest.OffsetFetchRequestTopics()
            topic.topicId = $0
            return topic
        }
        #expect(fixture.shard.fetchOffsets(request, version: 10).topics.map(\.topicId) == [known, unknown])
    }
}
