import ClientSessions
import CommandSupport

/// What a worker remembers of the tasks that it has run and that may be delivered again.
struct TaskHistory {
    private static let countMax: Int = 100_000

    private var failed: Set<TaskID> = []
    private var unconfirmed: [TaskID: (fingerprint: Int, wasLockLost: Bool)] = [:]

    /// The task's command has failed without harming the worker.
    mutating func recordFailure(of task: QueueTask) {
        if failed.count >= Self.countMax { failed = [] }
        failed.insert(task.id)
    }

    /// Whether the task's latest run in this worker has failed. Forgets that.
    mutating func takeFailure(of task: QueueTask) -> Bool { failed.remove(task.id) != nil }

    /// Kept until the broker confirms the accept.
    mutating func recordSuccess(of task: QueueTask, wasLockLost: Bool) {
        if unconfirmed.count >= Self.countMax { unconfirmed = [:] }
        unconfirmed[task.id] = (task.fingerprint, wasLockLost)
    }

    mutating func confirmSuccess(of id: TaskID) { unconfirmed[id] = nil }

    func hasSucceeded(_ task: QueueTask) -> Bool { unconfirmed[task.id]?.fingerprint == task.fingerprint }

    func hasSucceededWithoutLock(_ id: TaskID) -> Bool { unconfirmed[id]?.wasLockLost == true }
}
