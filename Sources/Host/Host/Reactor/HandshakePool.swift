import CLinux
import Platform
import Vocabulary

/// Runs the public-key operations of TLS handshakes, up to a millisecond each, on threads that yield to the loops.
struct HandshakePool: Sendable {
    /// A few seconds of work for one thread. More would only time out.
    private static let jobsMax: Int = 4096

    private typealias Pool = ThreadPool<(handshake: ServerHandshake, done: @Sendable () -> Void)>

    private let threads: Pool
    /// Replication must not wait behind clients. Anyone can claim to be a broker, so the quorum stays out of this queue.
    private let brokerThreads: Pool

    init(threads count: Int) {
        (threads, brokerThreads) = (
            Self.start(count, jobsMax: Self.jobsMax), Self.start(min(1, count), jobsMax: Self.jobsMax / 8)
        )
    }

    private static func start(_ count: Int, jobsMax: Int) -> Pool {
        let pool = Pool("handshake", threadsMax: count, limit: .queued(jobsMax)) { worker in
            nt_lower_thread_priority()
            while let job = worker.next() {
                job.handshake.step()
                job.done()
            }
        }
        for _ in 0..<count { pool.startThread() }
        return pool
    }

    /// Runs one step, then calls `done` on the pool's thread.
    /// - Returns: false if the queue is full.
    func submit(_ handshake: ServerHandshake, done: @escaping @Sendable () -> Void) -> Bool {
        if handshake.isUrgent { return threads.submit((handshake, done), .urgent) }
        // A handshake that has had its first step is not refused: most of its cost is already paid.
        let admission: JobAdmission = handshake.session == nil ? .limited : .exempt
        return handshake.hasBrokerMark && brokerThreads.submit((handshake, done), admission)
            || threads.submit((handshake, done), admission)
    }

    func stop(by deadline: Instant) -> Bool { threads.stop(by: deadline) && brokerThreads.stop(by: deadline) }
}
