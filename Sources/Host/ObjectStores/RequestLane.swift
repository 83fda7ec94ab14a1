import CLinux
import Glibc
import HTTPClients
import Platform
import Ports
import Vocabulary

/// A queue of blocking requests and the threads that run them.
final class RequestLane: Sendable {
    struct Job: Sendable {
        let deadline: Deadline
        let work: @Sendable (Deadline) -> ObjectResult
        let completion: @Sendable (ObjectResult) -> Void
    }

    static let queuedMax: Int = 4096
    /// Lets a thread that is not stuck report its own, more precise error.
    private static let graceMs: Int64 = 200

    private let threads: ThreadPool<Job>
    /// The thread that removes a job from here completes it. Nil once the lane is stopped.
    private let running: Monitor<[pthread_t: Job]?> = Monitor([:])

    init(_ name: String, threadsMax: Int, isBackground: Bool = false) {
        threads = ThreadPool(name, threadsMax: threadsMax, limit: .queued(Self.queuedMax), idleMs: 10_000) {
            [running] worker in
            if isBackground { nt_lower_thread_priority() }
            while let job = worker.next() {
                job.deadline.restart()
                let isStopped = running.withLock { running in
                    running?[pthread_self()] = job
                    return running == nil
                }
                if isStopped { continue }
                let result = job.work(job.deadline)
                running.withLock { $0?.removeValue(forKey: pthread_self()) }?.completion(result)
            }
        }
    }

    var hasThreads: Bool { threads.hasThreads }

    /// - Returns: false if the queue is full or the lane is stopped.
    func enqueue(_ job: Job) -> Bool { threads.submit(job) }

    /// A thread that is stuck in a system call keeps its place in the lane, so a hung mount cannot use up threads.
    func failOverdueJobs() {
        let queued = threads.takeQueued { $0.deadline.remainingMs <= 0 }
        let stuck = running.withLock { running in
            let stuck = running?.filter { $0.value.deadline.remainingMs < -Self.graceMs } ?? [:]
            return stuck.keys.compactMap { running?.removeValue(forKey: $0) }
        }
        for job in stuck {
            job.deadline.cancel()
            job.completion(.failure(job.deadline.error))
        }
        for job in queued {
            job.completion(
                .failure(ObjectError(.unavailable, "timed out waiting for earlier requests to the store")))
        }
    }

    func stop() {
        for job in threads.cancel() + running.withLock({ $0.take() ?? [:] }).values { job.deadline.cancel() }
    }
}
