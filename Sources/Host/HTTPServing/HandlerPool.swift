import Platform
import Vocabulary

/// Runs handlers that block. Threads start on demand and end when idle; further requests wait in a queue.
package final class HandlerPool: Sendable {
    /// Gets false if its request must be refused.
    package typealias Handler = @Sendable (_ isAdmitted: Bool) -> Void

    private typealias Job = (handler: Handler, byteCount: Int, deadline: Instant)

    private struct State {
        var queue: ArraySlice<Job?> = []
        var byteCount: Int = 0
        var threadCount: Int = 0
        var idleCount: Int = 0
    }

    private static let queuedBytesMax: Int = 64 << 20
    private static let waitMs: Int64 = 10_000
    private static let idleMs: Int64 = 2000

    private let name: String
    private let threadsMax: Int
    private let queuedMax: Int
    private let state: Monitor<State> = Monitor(State())

    package init(_ name: String, threadsMax: Int, queuedMax: Int) {
        (self.name, self.threadsMax, self.queuedMax) = (name, threadsMax, queuedMax)
    }

    package func submit(byteCount: Int, _ handler: @escaping Handler) {
        let (isQueued, needsThread) = state.withLock { state in
            guard state.queue.count + state.threadCount - state.idleCount < threadsMax + queuedMax,
                state.byteCount <= Self.queuedBytesMax
            else { return (false, false) }
            state.queue.append((handler, byteCount, SystemClock.instant().adding(milliseconds: Self.waitMs)))
            state.byteCount += byteCount
            let needsThread = state.queue.count > state.idleCount && state.threadCount < threadsMax
            if needsThread {
                (state.threadCount, state.idleCount) = (state.threadCount + 1, state.idleCount + 1)
            }
            return (true, needsThread)
        }
        guard isQueued else { return handler(false) }
        if needsThread { HostThread(name, work).detach() } else { state.wakeOne() }
    }

    private func work() {
        while let job = next() {
            job.handler(SystemClock.instant() < job.deadline)
            state.withLock { $0.idleCount += 1 }
        }
    }

    /// Nil ends the thread.
    private func next() -> Job? {
        func take(_ state: inout State) -> Job? {
            // A slice would keep the request after its removal.
            guard !state.queue.isEmpty, let job = state.queue[state.queue.startIndex].take() else {
                return nil
            }
            state.queue.removeFirst()
            (state.byteCount, state.idleCount) = (state.byteCount - job.byteCount, state.idleCount - 1)
            return job
        }
        if let job = state.wait(by: SystemClock.instant().adding(milliseconds: Self.idleMs), take) {
            return job
        }
        return state.withLock { state in
            if let job = take(&state) { return job }
            (state.threadCount, state.idleCount) = (state.threadCount - 1, state.idleCount - 1)
            return nil
        }
    }
}
