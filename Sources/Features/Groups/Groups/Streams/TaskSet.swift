import Messages
import Vocabulary

/// One partition of each input of a subtopology, with its state.
struct TaskID: Hashable, Comparable {
    let subtopology: ExactText
    let partition: Int32

    static func < (a: Self, b: Self) -> Bool { (a.subtopology, a.partition) < (b.subtopology, b.partition) }
}

/// A member processes its active tasks, and keeps a copy of the state of its standby tasks.
struct TaskSet: Equatable {
    var active: Set<TaskID> = []
    var standby: Set<TaskID> = []

    var isEmpty: Bool { active.isEmpty && standby.isEmpty }
    var all: Set<TaskID> { active.union(standby) }

    func union(_ other: TaskSet) -> TaskSet {
        TaskSet(active: active.union(other.active), standby: standby.union(other.standby))
    }
}

/// The tasks of one subtopology, as messages and records list them.
protocol TaskList {
    init()
    var subtopologyId: String { get set }
    var partitions: [Int32] { get set }
}

extension StreamsGroupHeartbeatRequest.TaskIds: TaskList {}
extension StreamsGroupHeartbeatResponse.TaskIds: TaskList {}
extension StreamsGroupDescribeResponse.TaskIds: TaskList {}
extension StreamsGroupTargetAssignmentMemberValue.TaskIds: TaskList {}
extension StreamsGroupCurrentMemberAssignmentValue.TaskIds: TaskList {}

extension TaskList {
    var tasks: [TaskID] { partitions.map { TaskID(subtopology: subtopologyId.exact, partition: $0) } }
}

extension TaskSet {
    init<List: TaskList>(_ active: [List], _ standby: [List]) {
        self.init(active: Set(active.flatMap(\.tasks)), standby: Set(standby.flatMap(\.tasks)))
    }
}

extension Set<TaskID> {
    func lists<List: TaskList>() -> [List] {
        Dictionary(grouping: self, by: \.subtopology).sorted { $0.key < $1.key }.map { id, tasks in
            var list = List()
            (list.subtopologyId, list.partitions) = (id.text, tasks.map(\.partition).sorted())
            return list
        }
    }
}
