import CLinux
import Platform
import Vocabulary

/// Runs the public-key operations of TLS handshakes, up to a millisecond each, on threads that yield to the loops.
struct HandshakePool: Sendable {
    /// A few seconds of work for one thread. More would only time out.
    private static let jobsMax: Int = 4096

    private let threads: ThreadPool<(handshake: ServerHandshake, done: @Sendable () -> Void)>

    init(threads count: Int) {
        threads = ThreadPool("handshake", threadsMax: count, limit: .queued(Self.jobsMax)) { worker in
            nt_lower_thread_priority()
            while let job = worker.next() {
                job.handshake.step()
                job.done()
            }
        }
        for _ in 0..<count { threads.startThread() }
    }

    /// Runs one step, then calls `done` on the pool's thread.
    /// - Returns: false if the queue is full.
    func submit(_ handshake: ServerHandshake, done: @escaping @Sendable () -> Void) -> Bool {
        // A handshake that has had its first step is not refused: most of its cost is already paid.
        let isNew = handshake.session == nil
        return threads.submit((handshake, done), handshake.isUrgent ? .urgent : isNew ? .limited : .exempt)
    }

    func stop(by deadline: Instant) -> Bool { threads.stop(by: deadline) }
}
