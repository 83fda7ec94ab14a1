import Coordinators
import Messages
import Testing
import Vocabulary

@testable import Groups

/// Offsets that are committed in transactions.
struct TransactionalOffsetTests {
    private let fixture = Fixture()

    init() {
        fixture.makeTopic("orders", TopicID(high: 1, low: 1), 2)
        fixture.makeTopic("others", TopicID(high: 2, low: 2), 2)
    }

    private func commit(_ offset: Int64, by producer: Int64, _ partition: Int32 = 0, member: String = "", generation: Int32 = -1) -> ErrorCode {
        var part = TxnOffsetCommitRequest.TxnOffsetCommitRequestPartition()
        (part.partitionIndex, part.committedOffset) = (partition, offset)
        var topic = TxnOffsetCommitRequest.TxnOffsetCommitRequestTopic()
        (topic.name, topic.partitions) = ("orders", [part])
        var request = TxnOffsetCommitRequest()
        (request.groupId, request.producerId, request.memberId, request.generationIdOrMemberEpoch) = ("g", producer, member, generation)
        request.topics = [topic]
        let answer = fixture.shard.commit(request, version: 3)
        fixture.settle()
        return ErrorCode(rawValue: answer.topics[0].partitions[0].errorCode)!
    }

    private func commitPlainly(_ offset: Int64) {
        var part = OffsetCommitRequest.OffsetCommitRequestPartition()
        (part.partitionIndex, part.committedOffset) = (0, offset)
        var topic = OffsetCommitRequest.OffsetCommitRequestTopic()
        (topic.name, topic.partitions) = ("orders", [part])
        var request = OffsetCommitRequest()
        (request.groupId, request.topics) = ("g", [topic])
        _ = fixture.shard.commit(request, version: 8)
        fixture.settle()
    }

    private func end(_ producer: Int64, commit: Bool) { fixture.shard.replayEnd(of: producer, isCommit: commit) }

    private func fetch(requireStable: Bool = false) -> (offset: Int64, error: ErrorCode) {
        var topic = OffsetFetchRequest.OffsetFetchRequestTopics()
        (topic.name, topic.partitionIndexes) = ("orders", [0])
        var request = OffsetFetchRequest.OffsetFetchRequestGroup()
        (request.groupId, request.topics) = ("g", [topic])
        let part = fixture.shard.fetchOffsets(request, version: 8, requireStable: requireStable).topics[0].partitions[0]
        return (part.committedOffset, ErrorCode(rawValue: part.errorCode)!)
    }

    @Test func `they count once their transaction is committed`() {
        commitPlainly(1)
        #expect(commit(5, by: 7) == ErrorCode.none)
        #expect(fetch() == (1, ErrorCode.none))
        #expect(fetch(requireStable: true) == (-1, .unstableOffsetCommit))
        end(7, commit: true)
        #expect(fetch(requireStable: true) == (5, ErrorCode.none))
    }

    @Test func `they are forgotten when it is aborted`() {
        commitPlainly(1)
        #expect(commit(5, by: 7) == ErrorCode.none)
        end(7, commit: false)
        #expect(fetch(requireStable: true) == (1, ErrorCode.none))
    }

    @Test func `what was committed later stays`() {
        #expect(commit(5, by: 7) == ErrorCode.none)
        commitPlainly(9)
        end(7, commit: true)
        #expect(fetch() == (9, ErrorCode.none))
    }

    @Test func `two transactions hold an offset open until both have ended`() {
        #expect(commit(5, by: 7) == ErrorCode.none)
        #expect(commit(6, by: 8) == ErrorCode.none)
        end(7, commit: true)
        #expect(fetch(requireStable: true).error == .unstableOffsetCommit)
        end(8, commit: true)
        #expect(fetch(requireStable: true) == (6, ErrorCode.none))
    }

    @Test func `a member may be named, and must be the one then`() throws {
        let member = try #require(fixture.joined(fixture.join())?.memberId)
        _ = fixture.sync(member, 1)
        #expect(commit(1, by: 7, member: member, generation: 1) == ErrorCode.none)
        #expect(commit(1, by: 7, member: member, generation: 0) == .illegalGeneration)
        #expect(commit(1, by: 7, member: "nobody", generation: 1) == .unknownMemberId)
        #expect(commit(1, by: 7) == ErrorCode.none)
    }

    @Test func `another coordinator knows what is open`() throws {
        commitPlainly(1)
        #expect(commit(5, by: 7) == ErrorCode.none)
        try fixture.failOver()
        #expect(fetch(requireStable: true).error == .unstableOffsetCommit)
        end(7, commit: true)
        #expect(fetch() == (5, ErrorCode.none))
    }

    @Test func `a group that is deleted takes its open offsets along`() throws {
        #expect(commit(5, by: 7) == ErrorCode.none)
        #expect(fixture.shard.delete("g") == .none)
        fixture.settle()
        end(7, commit: true)
        #expect(fetch() == (-1, ErrorCode.none))
        try fixture.failOver()
        end(7, commit: true)
        #expect(fetch() == (-1, ErrorCode.none))
    }

    @Test func `open offsets do not expire`() {
        commitPlainly(1)
        #expect(commit(5, by: 7) == ErrorCode.none)
        fixture.sleep(ms: 8 * 86_400_000)
        #expect(fetch() == (1, ErrorCode.none))
        end(7, commit: true)
        #expect(fetch() == (5, ErrorCode.none))
    }

    @Test func `a member of either protocol commits them, with any version`() throws {
        var request = ConsumerGroupHeartbeatRequest()
        (request.groupId, request.memberId, request.rebalanceTimeoutMs) = ("g", "m", 10_000)
        (request.subscribedTopicNames, request.topicPartitions) = (["orders"], [])
        let joined = fixture.shard.heartbeat(request, Caller(id: 1, version: 1, clientID: "c", host: "/127.0.0.1"))
        fixture.settle()
        #expect(commit(5, by: 7, member: "m", generation: joined.memberEpoch) == ErrorCode.none)
        #expect(commit(5, by: 7, member: "m", generation: joined.memberEpoch + 1) == .illegalGeneration)
    }
}
