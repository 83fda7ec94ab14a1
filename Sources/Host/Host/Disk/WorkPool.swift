package import BrokerRuntime
import Glibc
import Platform
package import Vocabulary

/// Runs what is too long for the loops (`Work`): a step of each in turn, first come, first served.
///
/// A connection has one piece of work at a time, so who sends a thousand long requests waits as often, and others wait for a
/// step of each. What nobody wants any more is dropped between two steps.
///
/// A step that stalls, typically behind a hung write, no longer counts against the thread limit: a spare thread takes over.
package final class WorkPool: Sendable {
    private struct State {
        var queue: [WorkRequest] = []
        var head = 0
        var threads: [HostThread] = []
        var isStopping = false
        /// The current step of each busy thread.
        var steps: [Int: StallDetector] = [:]

        var idleThreads: Int { threads.count - steps.count }
        var queued: Int { queue.count - head }

        mutating func runningSteps(at now: Instant) -> Int {
            Array(steps.keys).count { !steps[$0]!.isStalled(at: now) }
        }

        mutating func takeNext() -> WorkRequest? {
            guard head < queue.count else { return nil }
            defer {
                head += 1
                if head == queue.count {
                    queue.removeAll(keepingCapacity: queue.count <= 1024)
                    head = 0
                } else if head >= 1024, head * 2 >= queue.count {
                    queue.removeFirst(head)
                    head = 0
                }
            }
            return queue[head]
        }
    }

    private static let spareThreadsMax = 16

    private let name: String
    private let isBackground: Bool
    private let threadsMax: Int
    private let done: @Sendable (WorkRequest) -> Void
    private let state = Monitor(State())

    /// - Parameters:
    ///   - threadsMax: a core less than there are, so that the loops always have one.
    ///   - done: told of work that is through, on a thread of the pool.
    package init(
        name: String = "work", isBackground: Bool = true,
        threadsMax: Int = max(1, min(8, HostResources.current.cpus - 1)),
        done: @escaping @Sendable (WorkRequest) -> Void
    ) {
        (self.name, self.isBackground) = (name, isBackground)
        self.threadsMax = threadsMax
        self.done = done
    }

    package func run(_ request: WorkRequest) {
        state.withLock { state in
            state.queue.append(request)
            addThreadIfNeeded(&state)
        }
        state.wakeOne()
    }

    /// Threads start on demand. One that is started early cannot be refused when it is needed.
    func startFirstThread() { state.withLock { addThread(&$0) } }

    /// Beyond the limit, one idle thread stands by while work is queued.
    private func addThreadIfNeeded(_ state: inout State) {
        let index = state.threads.count
        let idleWanted = index < threadsMax ? state.queued : min(state.queued, 1)
        guard state.idleThreads < idleWanted, index < threadsMax + Self.spareThreadsMax, !state.isStopping else { return }
        addThread(&state)
    }

    private func addThread(_ state: inout State) {
        let index = state.threads.count
        state.threads.append(HostThread("\(name)-\(index)") { [self] in run(thread: index) })
    }

    /// Ends the threads, each behind the step it is at; what is queued is dropped.
    /// - Returns: whether all have ended by that point.
    package func stop(by deadline: Instant) -> Bool {
        let threads = state.withLock { state in
            state.isStopping = true
            state.queue.removeAll()
            state.head = 0
            return state.threads
        }
        state.wakeAll()
        return threads.allSatisfy { $0.join(by: deadline) }
    }

    private func run(thread: Int) {
        // Loops go first where there is not enough for all. Linux keeps this by thread.
        if isBackground { _ = setpriority(Int32(PRIO_PROCESS.rawValue), 0, 5) }
        while let request = next(for: thread) {
            guard request.isWanted else { continue }
            if request.work.step() {
                state.withLock { if !$0.isStopping { $0.queue.append(request) } }
            } else {
                done(request)
            }
        }
    }

    /// - Returns: nil when the pool ends.
    private func next(for thread: Int) -> WorkRequest? {
        state.withLock { $0.steps[thread] = nil }
        while state.wait({ $0.isStopping ? false : $0.queued > 0 ? true : nil }) {
            let recheck = SystemClock.instant().adding(milliseconds: StallDetector.windowMs)
            let taken = state.wait(by: recheck) { state -> WorkRequest?? in
                if state.queued == 0 || state.isStopping { return .some(nil) }
                let now = SystemClock.instant()
                guard state.runningSteps(at: now) < threadsMax else { return nil }
                state.steps[thread] = StallDetector(at: now)
                let request = state.takeNext()
                addThreadIfNeeded(&state)
                // An idle thread must watch the rest of the queue in case this step stalls.
                if state.queued > 0 { self.state.wakeOne() }
                return .some(request)
            }
            if let request = taken ?? nil { return request }
        }
        return nil
    }
}
