import Messages
import Vocabulary
import Wire

/// A coordinator's view of one member, in either protocol. The other members have the rest of the partitions.
final class ModelGroup {
    private(set) var owned: Set<Int32> = []
    private var target: Set<Int32> = []
    private var assigned: Set<Int32> = []
    private var epoch: Int32 = 0
    private var isMember: Bool = false
    private var isRebalancing: Bool = false

    func rebalance(to partitions: Set<Int32>) { (target, isRebalancing) = (partitions, true) }
    func removeMember() { (isMember, owned, assigned) = (false, [], []) }

    func check(epoch: Int32) -> ErrorCode {
        !isMember ? .unknownMemberId : epoch == self.epoch ? .none : .staleMemberEpoch
    }

    func heartbeat(_ request: ConsumerGroupHeartbeatRequest, topicID: TopicID)
        -> ConsumerGroupHeartbeatResponse
    {
        if request.memberEpoch <= 0 { removeMember() }
        if request.memberEpoch == 0 { (isMember, epoch) = (true, epoch + 1) }
        guard isMember else { return .init(errorCode: ErrorCode.unknownMemberId.rawValue) }
        if assigned.isSuperset(of: request.topicPartitions?.flatMap(\.partitions) ?? []), owned != assigned {
            (owned, epoch) = (assigned, epoch + 1)
        }
        if owned == assigned, assigned.isStrictSubset(of: target) {
            (owned, assigned, epoch) = (target, target, epoch + 1)
        }
        assigned.formIntersection(target)
        return .init(
            memberEpoch: epoch, heartbeatIntervalMs: 200,
            assignment: .init(topicPartitions: [.init(topicId: topicID, partitions: assigned.sorted())]))
    }

    func join() -> JoinGroupResponse {
        (isMember, isRebalancing, owned, epoch) = (true, false, [], epoch + 1)
        return .init(generationId: epoch, leader: "other", memberId: "m")
    }

    func sync() -> SyncGroupResponse {
        guard classicError == .none else { return .init(errorCode: classicError.rawValue) }
        owned = target
        var share = ConsumerProtocolAssignment()
        share.assignedPartitions = [.init(topic: "t", partitions: owned.sorted())]
        return .init(assignment: [0, 0] + share.encoded(version: 0))
    }

    var classicError: ErrorCode {
        !isMember ? .unknownMemberId : isRebalancing ? .rebalanceInProgress : .none
    }
}
