import BrokerRuntime
import Partitions
import Vocabulary

/// Begins and completes fsyncs for the control loop in the work pool, because both write small files.
final class PartitionSyncWork: Work, @unchecked Sendable {
    typealias Task = (partition: Partition, step: Partition.SyncStep)

    let directory: Int
    private let tasks: [Task]
    private(set) var results: [(partition: Partition, synced: Partition.Synced)] = []
    /// Tasks that met a write in progress.
    fileprivate private(set) var blocked: [Task] = []

    private static let tasksPerStep = 64

    fileprivate init(_ tasks: [Task], directory: Int) {
        self.tasks = tasks
        self.directory = directory
    }

    func step() -> Bool {
        for task in tasks.dropFirst(results.count + blocked.count).prefix(Self.tasksPerStep) {
            if var synced = task.partition.tryRun(task.step) {
                // A log that was never written closes at once, so that many new partitions never take much memory.
                if synced.sync == nil, synced.diskError == nil, task.partition.logEnd == 0 {
                    do { try task.partition.storage.closeIfIdle() } catch { synced.diskError = error }
                }
                results.append((task.partition, synced))
            } else {
                blocked.append(task)
            }
        }
        return results.count + blocked.count < tasks.count
    }
}

/// Runs one `PartitionSyncWork` per log directory at a time, so that a hung disk occupies one thread.
struct PartitionSyncQueue {
    private var waiting = [Int: [PartitionSyncWork.Task]]()
    private var running: Set<Int> = []
    private var blocked = [Int: [PartitionSyncWork.Task]]()
    /// When blocked tasks are tried again.
    private(set) var retryAt: Instant?

    mutating func add(_ task: PartitionSyncWork.Task, directory: Int) {
        waiting[directory, default: []].append(task)
    }

    mutating func takeReady(at now: Instant) -> [PartitionSyncWork] {
        if let due = retryAt, due <= now {
            waiting.merge(blocked, uniquingKeysWith: +)
            (blocked, retryAt) = ([:], nil)
        }
        let ready = waiting.keys.filter { !running.contains($0) }.sorted()
        running.formUnion(ready)
        return ready.map { PartitionSyncWork(waiting.removeValue(forKey: $0) ?? [], directory: $0) }
    }

    mutating func ended(_ work: PartitionSyncWork, at now: Instant) {
        running.remove(work.directory)
        let retries = work.blocked.filter { $0.partition.offlineReason == nil }
        if retries.isEmpty { return }
        blocked[work.directory, default: []] += retries
        retryAt = retryAt ?? now.adding(milliseconds: BusyPartitions.retryMs)
    }
}
