import CommitLog
import Coordinators
import Groups
import HashTreeCollections
import Loops
import Messages
import Metadata
import Partitions
import Vocabulary
import Wire

/// What one loop does for all groups at a time.
struct GroupRounds {
    var patternLookUps: [GroupPatterns] = []
    var isLookingUpPatterns = false
    /// When it is looked how far groups are behind.
    var nextLags = Instant(nanoseconds: 0)
    var isLookingForLags = false
    /// How much is coordinated here.
    var hasPublished = false
    /// Memory is full.
    var offsetsRefused = RepeatedLine()
    var membersRefused = RepeatedLine()
}

/// Requests about groups, on the loop that coordinates them.
extension DataLoop {
    func coordinateGroups(_ request: CoordinatorRequest) {
        switch request.message {
        case let message as ListGroupsRequest: list(message, request)
        case let message as DescribeGroupsRequest: describe(message, request)
        case let message as ConsumerGroupDescribeRequest: describe(message, request)
        case let message as DeleteGroupsRequest: delete(message, request)
        case let message as OffsetFetchRequest: fetchOffsets(message, request)
        default:
            guard let group = GroupErrors.group(of: request.message) else { invariantFailed("\(type(of: request.message)) is not a group request") }
            if group.isEmpty, !(request.message is OffsetCommitRequest) { return refuse(request, .invalidGroupId) }
            if request.message is ConsumerGroupHeartbeatRequest, topology.image.features[FeatureRange.groupVersion] ?? 0 < 1 {
                return refuse(request, .unsupportedVersion)
            }
            switch groupShard(of: group, writes: !(request.message is HeartbeatRequest)) {
            case .failure(let error): turnAway(request, error, .groups, of: group)
            case .success((let shard, let machine)): ask(shard, machine, request)
            }
        }
    }

    /// The shard that has a group, or why it cannot be asked.
    func groupShard(of group: String, writes: Bool) -> Result<(CoordinatorShard, GroupShard), ErrorCode> {
        shard(.groups, of: group, writes: writes).map { shard in
            let machine = shard.groups!
            if machine.image.lastOffset != topology.image.lastOffset { machine.image = topology.image }
            return (shard, machine)
        }
    }

    private func ask(_ shard: CoordinatorShard, _ machine: GroupShard, _ request: CoordinatorRequest) {
        let version = request.ticket.apiVersion
        var answer: (any Message)?
        switch request.message {
        case let message as JoinGroupRequest: machine.join(message, shards.caller(request, of: shard))
        case let message as SyncGroupRequest: machine.sync(message, shards.caller(request, of: shard))
        // Who is heard of is told so at once, whatever waits for the disk.
        case let message as HeartbeatRequest:
            let heard = machine.heartbeat(message)
            settle(shard)
            return answerNow(request, heard)
        case let message as ConsumerGroupHeartbeatRequest:
            let caller = Caller(id: 0, version: version, clientID: request.clientID, host: request.host)
            answer = machine.heartbeat(message, caller)
        case let message as LeaveGroupRequest: answer = machine.leave(message, version: version)
        case let message as OffsetCommitRequest: answer = machine.commit(message, version: version)
        case let message as TxnOffsetCommitRequest: return commit(message, request, shard, machine)
        case let message as OffsetDeleteRequest: answer = machine.deleteOffsets(message)
        default: invariantFailed("\(type(of: request.message)) is not a single-group request")
        }
        settle(shard)
        if let answer { hold(request, answer, [(shard, GroupErrors.group(of: request.message))]) }
    }

    func groupSettings() -> GroupSettings {
        var settings = GroupSettings(EffectiveConfigs(image: topology.image, broker: broker.config.nodeID, staticProperties: broker.config.properties))
        if let topic = topology.topic(named: TopicName.consumerOffsets) { settings.recordBytesMax = topic.config.log.maxMessageBytes }
        return settings
    }

    /// What a shard of groups wants besides records and answers.
    func settle(_ machine: GroupShard, of shard: CoordinatorShard) {
        let lookUps = machine.takeLookUps()
        if !lookUps.isEmpty {
            groups.patternLookUps += lookUps.map { GroupPatterns($0, for: shard) }
            lookUpPatterns()
        }
        if machine.takeOffsetsRefused(), let count = groups.offsetsRefused.occurred(at: now.instant) {
            log(.warning, "Memory limit for committed offsets reached; rejecting commits from new groups.", [
                ("requests", String(count)), ("bytes", String(offsetMemory.bytes)), ("setting", "offsets.memory.max.bytes"),
            ])
        }
        if machine.takeMembersRefused(), let count = groups.membersRefused.occurred(at: now.instant) {
            log(.warning, "Memory limit for group members reached; new members retry until others leave.", [
                ("requests", String(count)), ("topic", shard.key.kind.topic), ("partition", String(shard.key.partition)),
            ])
        }
        for rebalance in machine.takeNews() {
            log(.info, "Rebalancing a group.", [("group", rebalance.group), ("epoch", String(rebalance.epoch)), ("cause", rebalance.cause)])
        }
    }
}
