import Platform
import Synchronization
import Vocabulary

/// Runs handlers that block. Threads start on demand and end when idle; further requests wait in a queue.
package final class HandlerPool: Sendable {
    /// Gets false if its request must be refused.
    package typealias Handler = @Sendable (_ isAdmitted: Bool) -> Void

    private static let queuedBytesMax: Int = 64 << 20
    private static let waitMs: Int64 = 10_000

    private let threads: ThreadPool<@Sendable () -> Void>
    private let queuedBytes: Atomic<Int> = Atomic(0)

    package init(_ name: String, threadsMax: Int, queuedMax: Int) {
        let limit = QueueLimit.queuedOrRunning(threadsMax + queuedMax)
        threads = ThreadPool(name, threadsMax: threadsMax, limit: limit, idleMs: 2000) {
            while let job = $0.next() { job() }
        }
    }

    package func submit(byteCount: Int, _ handler: @escaping Handler) {
        let deadline = SystemClock.instant().adding(milliseconds: Self.waitMs)
        let job: @Sendable () -> Void = { [self] in
            queuedBytes.subtract(byteCount, ordering: .relaxed)
            handler(SystemClock.instant() < deadline)
        }
        let fits = queuedBytes.add(byteCount, ordering: .relaxed).oldValue <= Self.queuedBytesMax
        if fits, threads.submit(job) { return }
        queuedBytes.subtract(byteCount, ordering: .relaxed)
        handler(false)
    }
}
