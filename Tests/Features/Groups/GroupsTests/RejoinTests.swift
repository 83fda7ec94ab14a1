import Coordinators
import Messages
import Testing
import Vocabulary

@testable import Groups

/// Members of a consumer group that restart with other settings, or that are asked twice to revoke partitions.
struct RejoinTests {
    private let fixture = Fixture { $0.consumer.assignmentIntervalMs = 0 }

    init() {
        fixture.makeTopic("t", TopicID(high: 1, low: 1), 6)
        fixture.makeTopic("u", TopicID(high: 1, low: 2), 1)
    }

    @discardableResult
    private func beat(
        _ id: String, epoch: Int32 = 0, instance: String? = nil,
        _ change: (inout ConsumerGroupHeartbeatRequest) -> Void = { _ in }
    ) -> ConsumerGroupHeartbeatResponse {
        var request = ConsumerGroupHeartbeatRequest()
        (request.groupId, request.memberId, request.instanceId, request.memberEpoch) = (
            "g", id, instance, epoch
        )
        if epoch == 0 {
            (request.rebalanceTimeoutMs, request.subscribedTopicNames, request.topicPartitions) = (
                3000, ["t"], []
            )
        }
        change(&request)
        defer { fixture.settle() }
        let response = fixture.shard.heartbeat(request, Caller(id: 0, version: 1, clientID: "c", host: "/h"))
        #expect(response.errorCode == 0)
        return response
    }

    @Test func `a static member of the classic protocol can return with the consumer protocol`() throws {
        // Version 0 of a subscription to "t", and of an empty assignment.
        let join = fixture.join(
            version: 5, instance: "i", metadata: [0, 0, 0, 0, 0, 1, 0, 1, 0x74, 0, 0, 0, 0])
        fixture.sleep(ms: 5000)
        let joined = try #require(fixture.joined(join))
        _ = fixture.sync(
            joined.memberId, joined.generationId, [joined.memberId: Array(repeating: 0, count: 10)],
            instance: "i")
        #expect(beat("new", instance: "i").memberEpoch > 0)
    }

    @Test(arguments: ["uniform", "range"])
    func `a static member's restart rebalances only if its assignor changes`(assignor: String) {
        let first = beat("old", instance: "i") { $0.serverAssignor = "uniform" }
        beat("old", epoch: -2, instance: "i")
        let second = beat("new", instance: "i") { $0.serverAssignor = assignor }
        #expect((second.memberEpoch > first.memberEpoch) == (assignor == "range"))
    }

    @Test func `a static member does not inherit its former pattern`() {
        let first = beat("old", instance: "i") { $0.subscribedTopicRegex = "u" }
        fixture.sleep(ms: 1)
        #expect(beat("old", epoch: first.memberEpoch, instance: "i").assignment?.topicPartitions.count == 2)
        beat("old", epoch: -2, instance: "i")
        #expect(beat("new", instance: "i").assignment?.topicPartitions.count == 1)
    }

    @Test func `each revocation has its own timeout`() {
        let epoch = beat("a").memberEpoch
        beat("b")
        var response = beat("a", epoch: epoch)
        beat("c")
        for count in [3, 2] {
            var owned = ConsumerGroupHeartbeatRequest.TopicPartitions()
            (owned.topicId, owned.partitions) = (
                TopicID(high: 1, low: 1), response.assignment?.topicPartitions.first?.partitions ?? []
            )
            #expect(owned.partitions.count == count)
            fixture.sleep(ms: 2000)
            response = beat("a", epoch: response.memberEpoch) { $0.topicPartitions = [owned] }
        }
    }
}
