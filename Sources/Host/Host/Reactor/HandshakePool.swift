import CLinux
import Platform
import Vocabulary

/// Runs the public-key operations of TLS handshakes, up to a millisecond each, on threads that yield to the loops.
final class HandshakePool: Sendable {
    private struct Job: Sendable {
        let handshake: ServerHandshake
        let done: @Sendable () -> Void
    }

    private struct State {
        var jobs: ArraySlice<Job> = []
        var isStopping: Bool = false
    }

    /// A few seconds of work for one thread. More would only time out.
    private static let jobsMax: Int = 4096

    private let state: Monitor<State>
    private let threads: [HostThread]

    init(threads count: Int) {
        let state = Monitor(State())
        self.state = state
        threads = (0..<count).map { index in HostThread("handshake-\(index)") { Self.run(state) } }
    }

    /// Runs one step, then calls `done` on the pool's thread.
    /// - Returns: false if the queue is full.
    func submit(_ handshake: ServerHandshake, done: @escaping @Sendable () -> Void) -> Bool {
        let job = Job(handshake: handshake, done: done)
        // A handshake that has had its first step is not refused: most of its cost is already paid.
        let isNew = handshake.session == nil
        let isQueued = state.withLock { state in
            if handshake.isUrgent {
                state.jobs.insert(job, at: state.jobs.startIndex)
            } else if state.jobs.count < Self.jobsMax || !isNew {
                state.jobs.append(job)
            } else {
                return false
            }
            return true
        }
        state.wakeOne()
        return isQueued
    }

    func stop(by deadline: Instant) -> Bool {
        let wasStopping = state.withLock { state in
            defer { state = State(isStopping: true) }
            return state.isStopping
        }
        state.wakeAll()
        return wasStopping || threads.allSatisfy { $0.join(by: deadline) }
    }

    private static func run(_ state: Monitor<State>) {
        nt_lower_thread_priority()
        while let job = next(state) {
            job.handshake.step()
            job.done()
        }
    }

    private static func next(_ state: Monitor<State>) -> Job? {
        state.wait { state -> Job?? in
            if state.isStopping { return .some(nil) }
            guard let job = state.jobs.popFirst() else { return nil }
            // A slice keeps the elements that it has dropped.
            if state.jobs.startIndex > state.jobs.count / 8 { state.jobs = Array(state.jobs)[...] }
            return job
        }
    }
}
