import Messages
import Vocabulary

/// The members of a streams group, indexed by the tasks that they hold.
final class TaskHolders {
    private let desk: GroupDesk
    private let members: Membership<StreamsMember>
    /// In any role, until they have revoked it.
    private var holders: [TaskID: [ExactText]] = [:]
    /// Changes with the endpoints and their tasks. It is not stored, and starts at random, so that a member does not
    /// confuse the epochs of two coordinators.
    private(set) var endpointsEpoch: Int32 = 0

    init(_ members: Membership<StreamsMember>, _ desk: GroupDesk) {
        (self.members, self.desk) = (members, desk)
    }

    func memberChanged(from old: StreamsMember?, to new: StreamsMember?) {
        let (before, after) = (old.flatMap(QueryEndpoint.init), new.flatMap(QueryEndpoint.init))
        if before != after || after != nil && old?.current.assigned != new?.current.assigned {
            endpointsEpoch = endpointsEpoch == 0 ? desk.randomEpoch() : endpointsEpoch % .max + 1
        }
        guard old?.current != new?.current, let id = (old ?? new)?.id else { return }
        for task in old?.current.held.all ?? [] {
            let others = holders[task, default: []].filter { $0 != id.exact }
            holders[task] = others.isEmpty ? nil : others
        }
        for task in new?.current.held.all ?? [] { holders[task, default: []].append(id.exact) }
    }

    /// The partitions of a task can change while its assignment does not.
    func topicsChanged() { if endpointsEpoch != 0 { endpointsEpoch = endpointsEpoch % .max + 1 } }

    func hasActiveOwner(_ task: TaskID) -> Bool {
        holders[task, default: []].contains { members[$0.text]?.current.activeSince[task] != nil }
    }

    /// A task has one active owner, and one thread per process may lock its state directory.
    func isFree(_ task: TaskID, asActive: Bool, for member: StreamsMember) -> Bool {
        if Canary.givesUnrevokedTask.isChosen { return true }
        return holders[task, default: []].allSatisfy { id in
            guard id != member.id.exact, let other = members[id.text] else { return true }
            return other.metadata.processId.exact != member.metadata.processId.exact
                && !(asActive && other.current.activeSince[task] != nil)
        }
    }
}
