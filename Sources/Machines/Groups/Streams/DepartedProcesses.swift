import Messages
import Vocabulary

/// The tasks of recently removed members. A process that restarts keeps its id, and their state on its disk.
/// This is a hint for the assignor, and is not stored.
struct DepartedProcesses {
    /// Oldest first.
    private var entries: [(process: ExactText, tasks: Set<TaskID>)] = []

    mutating func remember(_ member: StreamsMember, _ layout: TaskLayout) {
        let (process, tasks) = (member.metadata.processId, member.current.held.all)
        // The Java client's ids are UUIDs.
        if tasks.isEmpty || process.utf8.count > 64 { return }
        entries.append((process.exact, tasks))
        var excess =
            entries.reduce(0) { $0 + $1.tasks.count }
            - layout.subtopologies.reduce(0) { $0 + 4 * Int($1.taskCount) }
        while excess > 0 { excess -= entries.removeFirst().tasks.count }
    }

    /// The assignor's input. One member of each returning process appears to have its former tasks as standbys.
    mutating func candidates(for members: [StreamsMember]) -> [TaskAssignor.Member] {
        var unclaimed = Dictionary(grouping: entries, by: \.process)
        defer { entries.removeAll { unclaimed[$0.process] == nil } }
        return members.map { member in
            let process = member.metadata.processId.exact
            var previous = member.target
            if previous.isEmpty {
                for entry in unclaimed.removeValue(forKey: process) ?? [] {
                    previous.standby.formUnion(entry.tasks)
                }
            }
            return TaskAssignor.Member(process: process, previous: previous)
        }
    }
}
