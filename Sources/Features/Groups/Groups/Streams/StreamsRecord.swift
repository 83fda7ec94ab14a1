import Coordinators
import Messages
import Vocabulary
import Wire

enum StreamsRecord: GroupRecord {
    case epoch(StreamsEpoch?)
    case topology(StreamsTopology?)
    case targetEpoch(Int32?)
    case metadata(member: String, StreamsGroupMemberMetadataValue?)
    case target(member: String, TaskSet?)
    case current(member: String, StreamsMember.Assignment?)

    static var epochType: Int16 { StreamsGroupMetadataKey.recordType }

    static func tombstones(of id: String) -> [Self] {
        [.current(member: id, nil), .target(member: id, nil), .metadata(member: id, nil)]
    }

    init?(_ record: CoordinatorRecord, type: Int16) throws(WireError) {
        switch type {
        case StreamsGroupMetadataKey.recordType:
            let value: StreamsGroupMetadataValue? = try record.decodedValue()
            self = .epoch(value.map { StreamsEpoch($0) })
        case StreamsGroupTopologyKey.recordType:
            let value: StreamsGroupTopologyValue? = try record.decodedValue()
            self = .topology(value.map { StreamsTopology($0) })
        case StreamsGroupTargetAssignmentMetadataKey.recordType:
            let value: StreamsGroupTargetAssignmentMetadataValue? = try record.decodedValue()
            self = .targetEpoch(value?.assignmentEpoch)
        case StreamsGroupMemberMetadataKey.recordType:
            self = .metadata(member: try record.memberID(), try record.decodedValue())
        case StreamsGroupTargetAssignmentMemberKey.recordType:
            let value: StreamsGroupTargetAssignmentMemberValue? = try record.decodedValue()
            self = .target(
                member: try record.memberID(), value.map { TaskSet($0.activeTasks, $0.standbyTasks) })
        case StreamsGroupCurrentMemberAssignmentKey.recordType:
            let value: StreamsGroupCurrentMemberAssignmentValue? = try record.decodedValue()
            self = .current(member: try record.memberID(), value.map { StreamsMember.Assignment($0) })
        default: return nil
        }
    }

    var stored: Stored {
        switch self {
        case .epoch(let epoch): return (StreamsGroupMetadataKey.recordType, nil, epoch?.stored)
        case .topology(let topology): return (StreamsGroupTopologyKey.recordType, nil, topology?.stored)
        case .targetEpoch(let epoch):
            let value = epoch.map { StreamsGroupTargetAssignmentMetadataValue(assignmentEpoch: $0) }
            return (StreamsGroupTargetAssignmentMetadataKey.recordType, nil, value)
        case .metadata(let member, let value):
            return (StreamsGroupMemberMetadataKey.recordType, member, value)
        case .target(let member, let tasks):
            let value = tasks.map {
                StreamsGroupTargetAssignmentMemberValue(
                    activeTasks: $0.active.lists(), standbyTasks: $0.standby.lists())
            }
            return (StreamsGroupTargetAssignmentMemberKey.recordType, member, value)
        case .current(let member, let current):
            return (StreamsGroupCurrentMemberAssignmentKey.recordType, member, current?.stored)
        }
    }
}

/// A group epoch, with the inputs of the assignment whose change starts the next one.
struct StreamsEpoch {
    var number: Int32 = 1
    var topicsHash: Int64 = 0
    var standbyReplicas: Int32 = 0
}

extension StreamsEpoch {
    private static let standbyKey: String = "num.standby.replicas"

    fileprivate init(_ value: StreamsGroupMetadataValue) {
        let standbys = value.lastAssignmentConfigs?.first { $0.key == Self.standbyKey }
        self.init(
            number: value.epoch, topicsHash: value.metadataHash,
            standbyReplicas: standbys.flatMap { Int32($0.value) } ?? 0)
    }

    fileprivate var stored: StreamsGroupMetadataValue {
        let config = StreamsGroupMetadataValue.LastAssignmentConfig(
            key: Self.standbyKey, value: "\(standbyReplicas)")
        return StreamsGroupMetadataValue(
            epoch: number, metadataHash: topicsHash, lastAssignmentConfigs: [config])
    }
}

extension StreamsMember.Assignment {
    fileprivate typealias Stored = StreamsGroupCurrentMemberAssignmentValue

    fileprivate init(_ value: Stored) {
        self.init(
            epoch: value.memberEpoch, previousEpoch: value.previousMemberEpoch,
            state: State(rawValue: value.state) ?? .revoking,
            assigned: TaskSet(value.activeTasks, value.standbyTasks),
            revoking: TaskSet(value.activeTasksPendingRevocation, value.standbyTasksPendingRevocation))
        for list in value.activeTasks + value.activeTasksPendingRevocation {
            let epochs = list.assignmentEpochs ?? []
            for (index, task) in list.tasks.enumerated() {
                activeSince[task] = index < epochs.count ? epochs[index] : epoch
            }
        }
    }

    fileprivate var stored: Stored {
        func withEpochs(_ lists: [Stored.TaskIds]) -> [Stored.TaskIds] {
            lists.map {
                var list = $0
                list.assignmentEpochs = list.tasks.map { activeSince[$0] ?? epoch }
                return list
            }
        }
        return Stored(
            memberEpoch: epoch, previousMemberEpoch: previousEpoch, state: state.rawValue,
            activeTasks: withEpochs(assigned.active.lists()), standbyTasks: assigned.standby.lists(),
            activeTasksPendingRevocation: withEpochs(revoking.active.lists()),
            standbyTasksPendingRevocation: revoking.standby.lists())
    }
}
