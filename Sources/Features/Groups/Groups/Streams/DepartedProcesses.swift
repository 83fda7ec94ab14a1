import Messages
import Vocabulary

/// The tasks of recently removed members. A process that restarts keeps its id, and their state on its disk.
/// This is a hint for the assignor, and is not stored.
final class DepartedProcesses {
    /// For all groups of a shard, since they keep these hints while they are empty.
    static let shardTasksMax: Int = 80_000

    private let desk: GroupDesk
    /// Oldest first.
    private var entries: [(process: ExactText, tasks: Set<TaskID>)] = []
    private var taskCount: Int = 0 { didSet { desk.departedTaskCount += taskCount - oldValue } }

    init(_ desk: GroupDesk) { self.desk = desk }

    deinit { desk.departedTaskCount -= taskCount }

    func remember(_ member: StreamsMember, _ layout: TaskLayout) {
        let (process, tasks) = (member.metadata.processId, member.current.held.all)
        // The Java client's ids are UUIDs.
        if tasks.isEmpty || process.utf8.count > 64 { return }
        entries.append((process.exact, tasks))
        taskCount += tasks.count
        let groupTasksMax = layout.subtopologies.reduce(0) { $0 + 4 * Int($1.taskCount) }
        while taskCount > 0, taskCount > groupTasksMax || desk.departedTaskCount > Self.shardTasksMax {
            taskCount -= entries.removeFirst().tasks.count
        }
    }

    /// The assignor's input. One member of each returning process appears to have its former tasks as standbys.
    func candidates(for members: [StreamsMember]) -> [TaskAssignor.Member] {
        var unclaimed = Dictionary(grouping: entries, by: \.process)
        defer { entries.removeAll { unclaimed[$0.process] == nil } }
        return members.map { member in
            let process = member.metadata.processId.exact
            var previous = member.target
            if previous.isEmpty {
                for entry in unclaimed.removeValue(forKey: process) ?? [] {
                    previous.standby.formUnion(entry.tasks)
                    taskCount -= entry.tasks.count
                }
            }
            return TaskAssignor.Member(process: process, previous: previous)
        }
    }
}
