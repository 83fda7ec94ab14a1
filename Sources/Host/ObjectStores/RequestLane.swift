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

    private struct State {
        var queue: [Job] = []
        /// The thread that removes a job from here completes it.
        var running: [pthread_t: Job] = [:]
        var threads: Int = 0
        var busyThreads: Int = 0
        var isStopped: Bool = false
    }

    static let queuedMax: Int = 4096
    private static let idleMs: Int64 = 10_000
    /// Lets a thread that is not stuck report its own, more precise error.
    private static let graceMs: Int64 = 200

    private let name: String
    private let threadsMax: Int
    private let isBackground: Bool
    private let state: Monitor<State> = Monitor(State())

    init(_ name: String, threadsMax: Int, isBackground: Bool = false) {
        (self.name, self.threadsMax, self.isBackground) = (name, threadsMax, isBackground)
    }

    var hasThreads: Bool { state.withLock { $0.threads > 0 && !$0.isStopped } }

    /// - Returns: false if the queue is full or the lane is stopped.
    func enqueue(_ job: Job) -> Bool {
        defer { state.wakeOne() }
        return state.withLock { state in
            guard !state.isStopped, state.queue.count < Self.queuedMax else { return false }
            state.queue.append(job)
            if state.threads < min(threadsMax, state.busyThreads + state.queue.count) {
                state.threads += 1
                HostThread.startWithoutSignals(name) { [self] in
                    if isBackground { nt_lower_thread_priority() }
                    while runNext() {}
                }
            }
            return true
        }
    }

    /// A thread that is stuck in a system call keeps its place in the lane, so a hung mount cannot use up threads.
    func failOverdueJobs() {
        let (queued, stuck) = state.withLock { state -> ([Job], [Job]) in
            let queued = Array(state.queue.prefix { $0.deadline.remainingMs <= 0 })
            state.queue.removeFirst(queued.count)
            let stuck = state.running.filter { $0.value.deadline.remainingMs < -Self.graceMs }
            return (queued, stuck.keys.compactMap { state.running.removeValue(forKey: $0) })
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
        let dropped = state.withLock { state -> [Job] in
            defer { (state.isStopped, state.queue, state.running) = (true, [], [:]) }
            return state.queue + state.running.values
        }
        for job in dropped { job.deadline.cancel() }
    }

    private func runNext() -> Bool {
        let idleEnd = SystemClock.instant().adding(milliseconds: Self.idleMs)
        let next = state.wait(by: idleEnd) { state -> Job? in
            if state.queue.isEmpty { return nil }
            let job = state.queue.removeFirst()
            job.deadline.restart()
            state.running[pthread_self()] = job
            state.busyThreads += 1
            return job
        }
        guard let job = next else {
            return state.withLock { state in
                if state.queue.isEmpty { state.threads -= 1 }
                return !state.queue.isEmpty
            }
        }
        let result = job.work(job.deadline)
        state.withLock { state in
            state.busyThreads -= 1
            return state.running.removeValue(forKey: pthread_self())
        }?.completion(result)
        return true
    }
}
