import BrokerRuntime
import Glibc
import Platform

/// Runs `Work` that is too long for the loops: one step of each in turn, in order of arrival.
///
/// A connection has one piece of work at a time, so a client with many long requests delays others by only one step.
/// Work that is no longer wanted is dropped between two steps.
typealias WorkPool = ThreadPool<WorkRequest>

extension WorkPool {
    /// - Parameters:
    ///   - threadsMax: by default, it leaves one core to the loops.
    ///   - done: receives completed work, on a thread of the pool.
    convenience init(
        name: String = "work", isBackground: Bool = true,
        threadsMax: Int = max(1, min(8, HostResources.current.cpus - 1)),
        done: @escaping @Sendable (WorkRequest) -> Void
    ) {
        let spares: SpareThreads = (count: 16, watch: StallDetector.self)
        self.init(name, threadsMax: threadsMax, limit: .byCallers, spares: spares) { worker in
            // The loops go first when CPU is short. On Linux, this applies only to the calling thread.
            if isBackground { _ = setpriority(Int32(PRIO_PROCESS.rawValue), 0, 5) }
            while let request = worker.next() {
                guard request.isWanted else { continue }
                if request.work.step() { worker.pool.resubmit(request) } else { done(request) }
            }
        }
    }
}
