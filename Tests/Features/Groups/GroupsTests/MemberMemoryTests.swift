import Coordinators
import Messages
import Testing
import Vocabulary

@testable import Groups

struct MemberMemoryTests {
    private let fixture = Fixture { _ in }

    private func join(metadataBytes: Int = 0) -> Int16? {
        fixture.joined(fixture.join(version: 5, metadata: Array(repeating: 0, count: metadataBytes)))?
            .errorCode
    }

    private func heartbeat(topic: String = "orders") -> Int16 {
        var request = ConsumerGroupHeartbeatRequest()
        (request.groupId, request.memberId, request.rebalanceTimeoutMs) = ("other", "m", 1000)
        (request.subscribedTopicNames, request.topicPartitions) = ([topic], [])
        return fixture.shard.heartbeat(request, Caller(id: 0, version: 1, clientID: "c", host: "/h"))
            .errorCode
    }

    /// Memory runs out at the member's metadata, at the group and at the member id.
    @Test(arguments: [0, 100, 300])
    func `a classic member retries until memory is free`(freeBytes: Int) {
        fixture.shard.desk.metadataBytes = GroupDesk.metadataBytesMax - freeBytes
        #expect(join() == ErrorCode.coordinatorNotAvailable.rawValue)
        #expect(fixture.shard.takeMembersRefused())
        fixture.shard.desk.metadataBytes -= 1000
        #expect(join() == ErrorCode.memberIdRequired.rawValue)
        #expect(!fixture.shard.takeMembersRefused())
    }

    @Test func `a consumer protocol member retries until memory is free`() {
        fixture.shard.desk.metadataBytes = GroupDesk.metadataBytesMax
        #expect(heartbeat() == ErrorCode.coordinatorNotAvailable.rawValue)
        fixture.shard.desk.metadataBytes = 0
        #expect(heartbeat() == 0)
    }

    @Test func `a member that can never fit is refused permanently`() {
        let size = GroupDesk.memberBytesMax + 1
        #expect(join(metadataBytes: size) == ErrorCode.groupMaxSizeReached.rawValue)
        #expect(
            heartbeat(topic: String(repeating: "x", count: size)) == ErrorCode.groupMaxSizeReached.rawValue)
    }
}
