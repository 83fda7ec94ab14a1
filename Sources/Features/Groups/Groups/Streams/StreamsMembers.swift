import Messages
import Vocabulary

/// The members of a streams group, indexed by the tasks that they hold.
final class StreamsMembers {
    private let desk: GroupDesk
    private var members: [ExactText: StreamsMember] = [:]
    /// In any role, until they have revoked it.
    private var holders: [TaskID: [ExactText]] = [:]
    /// Changes with the endpoints and their tasks. It is not stored, and starts at random, so that a member does not
    /// confuse the epochs of two coordinators.
    private(set) var endpointsEpoch: Int32 = 0

    init(_ desk: GroupDesk) { self.desk = desk }

    deinit {
        desk.consumerCount -= members.count
        desk.metadataBytes -= members.values.reduce(0) { $0 + $1.byteCount }
    }

    var count: Int { members.count }
    var sorted: [StreamsMember] { members.sorted { $0.key < $1.key }.map(\.value) }

    func haveReached(_ epoch: Int32) -> Bool {
        members.values.allSatisfy { $0.current.state == .stable && $0.current.epoch == epoch }
    }

    subscript(id: String) -> StreamsMember? {
        get { members[id] }
        set {
            let old = members[id]
            members[id] = newValue
            desk.metadataBytes += (newValue?.byteCount ?? 0) - (old?.byteCount ?? 0)
            desk.consumerCount += (newValue == nil ? 0 : 1) - (old == nil ? 0 : 1)
            let (before, after) = (old.flatMap(QueryEndpoint.init), newValue.flatMap(QueryEndpoint.init))
            if before != after || after != nil && old?.current.assigned != newValue?.current.assigned {
                endpointsEpoch = endpointsEpoch == 0 ? desk.randomEpoch() : endpointsEpoch % .max + 1
            }
            if old?.current == newValue?.current { return }
            for task in old?.current.held.all ?? [] {
                let others = holders[task, default: []].filter { $0 != id.exact }
                holders[task] = others.isEmpty ? nil : others
            }
            for task in newValue?.current.held.all ?? [] { holders[task, default: []].append(id.exact) }
        }
    }

    /// The partitions of a task can change while its assignment does not.
    func topicsChanged() { if endpointsEpoch != 0 { endpointsEpoch = endpointsEpoch % .max + 1 } }

    func hasActiveOwner(_ task: TaskID) -> Bool {
        holders[task, default: []].contains { members[$0]?.current.activeSince[task] != nil }
    }

    /// A task has one active owner, and one thread per process may lock its state directory.
    func isFree(_ task: TaskID, asActive: Bool, for member: StreamsMember) -> Bool {
        if Canary.givesUnrevokedTask.isChosen { return true }
        return holders[task, default: []].allSatisfy { id in
            guard id != member.id.exact, let other = members[id] else { return true }
            return other.metadata.processId.exact != member.metadata.processId.exact
                && !(asActive && other.current.activeSince[task] != nil)
        }
    }
}
