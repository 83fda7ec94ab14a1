package import Vocabulary

private enum Phase { case running, draining, cancelled }

private struct State {
    var queue: JobQueue<AnyObject> = JobQueue()
    var phase: Phase = .running
    var threadCount: Int = 0
    var busyCount: Int = 0
    var joinable: [HostThread] = []
    /// By thread, in a pool with spares.
    var watches: [(any StallWatch)?] = []
}

/// A queue of jobs, and a bounded number of threads that start on demand to run them.
///
/// A thread that the system refuses counts as idle until `ThreadStarter` has created it.
package final class ThreadPool<Job: Sendable>: Sendable {
    /// One thread's access to its pool.
    package struct Worker {
        package let pool: ThreadPool
        fileprivate let index: Int
        fileprivate var isBusy: Bool = false

        /// Ends the previous job and waits for another. After nil, the thread must return.
        package mutating func next() -> Job? {
            let job = pool.next(for: index, wasBusy: isBusy)
            isBusy = job != nil
            return job.map(Box.open)
        }
    }

    /// Keeps `State` free of `Job`. Other modules cannot specialize the pool, and a generic queue is slower.
    private final class Box {
        let job: Job

        init(_ job: Job) { self.job = job }
        static func open(_ box: AnyObject) -> Job { unsafeDowncast(box, to: Box.self).job }
    }

    private let name: String
    private let threadsMax: Int
    private let limit: QueueLimit
    private let idleMs: Int64?
    private let spares: SpareThreads?
    private let body: @Sendable (inout Worker) -> Void
    private let state: Monitor<State> = Monitor(State())

    /// - Parameters:
    ///   - idleMs: a thread ends after this long without a job. Nil: threads are numbered and run until `stop`.
    ///   - body: prepares a thread, and then runs jobs until `Worker.next` returns nil.
    package init(
        _ name: String, threadsMax: Int, limit: QueueLimit, idleMs: Int64? = nil, spares: SpareThreads? = nil,
        body: @escaping @Sendable (inout Worker) -> Void
    ) {
        invariant(idleMs == nil || spares == nil, "only numbered threads can be watched")
        (self.name, self.threadsMax, self.limit) = (name, threadsMax, limit)
        (self.idleMs, self.spares, self.body) = (idleMs, spares, body)
    }

    package var hasThreads: Bool { state.withLock { $0.threadCount > 0 && $0.phase == .running } }

    /// A thread that is started early cannot be refused when it is needed.
    package func startThread() { state.withLock { addThread(&$0) } }

    /// - Returns: false if the queue is full or the pool is cancelled.
    @discardableResult
    package func submit(_ job: Job, _ admission: JobAdmission = .limited) -> Bool {
        defer { state.wakeOne() }
        return state.withLock { state in
            if state.phase == .cancelled { return false }
            if admission == .limited, limit.isReached(queued: state.queue.count, running: state.busyCount) {
                return false
            }
            if admission == .urgent { state.queue.prepend(Box(job)) } else { state.queue.append(Box(job)) }
            addThreadIfNeeded(&state)
            return true
        }
    }

    /// Queues the jobs atomically, regardless of the limit. Starts at most one thread.
    package func submit(all jobs: [Job]) {
        let hasJobs = state.withLock { state in
            for index in 0..<jobs.count where state.phase != .cancelled {
                state.queue.append(Box(jobs[index]))
            }
            addThreadIfNeeded(&state)
            return state.queue.count > 0
        }
        if jobs.count > 1 { state.wakeAll() } else if hasJobs { state.wakeOne() }
    }

    /// For a worker that is about to call `next`, so that no other thread has to wake.
    package func resubmit(_ job: Job) {
        state.withLock { if $0.phase != .cancelled { $0.queue.append(Box(job)) } }
    }

    /// Removes jobs from the front of the queue, if it has at least `countMin`.
    package func takeQueued(countMin: Int = 0, while matches: (Job) -> Bool = { _ in true }) -> [Job] {
        let boxes = state.withLock {
            $0.queue.count < countMin ? [] : $0.queue.popFirst { matches(Box.open($0)) }
        }
        return boxes.map(Box.open)
    }

    /// Refuses further jobs, and ends each thread after its current one without waiting for it.
    /// - Returns: the jobs that will not run.
    @discardableResult
    package func cancel() -> [Job] {
        defer { state.wakeAll() }
        return state.withLock { state in
            state.phase = .cancelled
            return state.queue.popFirst { _ in true }.map(Box.open)
        }
    }

    /// - Parameter drains: queued jobs still run.
    /// - Returns: whether all threads have ended by the deadline.
    package func stop(by deadline: Instant, drains: Bool = false) -> Bool {
        invariant(idleMs == nil, "threads that end when idle are detached")
        if drains { state.withLock { if $0.phase == .running { $0.phase = .draining } } } else { cancel() }
        state.wakeAll()
        while let thread = state.withLock({ $0.joinable.first }) {
            guard thread.join(by: deadline) else { return false }
            state.withLock { _ = $0.joinable.removeFirst() }
        }
        return true
    }

    /// Beyond the limit, one idle spare stands by while jobs are queued.
    private func addThreadIfNeeded(_ state: inout State) {
        let idleWanted = state.threadCount < threadsMax ? state.queue.count : min(state.queue.count, 1)
        if state.threadCount - state.busyCount < idleWanted { addThread(&state) }
    }

    private func addThread(_ state: inout State) {
        let index = state.threadCount
        guard state.phase == .running, index < threadsMax + (spares?.count ?? 0) else { return }
        state.threadCount += 1
        if spares != nil { state.watches.append(nil) }
        let run: @Sendable () -> Void = { [self] in
            var worker = Worker(pool: self, index: index)
            body(&worker)
            invariant(!worker.isBusy, "a thread takes jobs until its pool ends it")
        }
        // The command line may use a pool before it blocks signals for its signalfd.
        guard idleMs == nil else { return HostThread.startWithoutSignals(name, run) }
        state.joinable.append(HostThread("\(name)-\(index)", run))
    }

    private func next(for thread: Int, wasBusy: Bool) -> AnyObject? {
        let idleEnd = idleMs.map { SystemClock.instant().adding(milliseconds: $0) }
        var (job, wasBusy): (AnyObject?, Bool) = (nil, wasBusy)
        state.poll { state in
            if exchange(&wasBusy, with: false) {
                state.busyCount -= 1
                if spares != nil { state.watches[thread] = nil }
            }
            if state.queue.count == 0 {
                if state.phase == .running, idleEnd.map({ SystemClock.instant() < $0 }) ?? true {
                    return idleEnd ?? .distantFuture
                }
                state.threadCount -= 1
                return nil
            }
            if let spares {
                let now = SystemClock.instant()
                let running = state.watches.indices.count { state.watches[$0]?.isStalled(at: now) == false }
                guard running < threadsMax else { return now.adding(milliseconds: spares.watch.windowMs) }
                state.watches[thread] = spares.watch.init(at: now)
            }
            job = state.queue.popFirst()
            state.busyCount += 1
            invariant(state.busyCount <= state.threadCount, "a thread runs one job at a time")
            // An idle thread must watch the rest of the queue in case this job stalls.
            if spares != nil, state.queue.count > 0 {
                addThreadIfNeeded(&state)
                self.state.wakeOne()
            }
            return nil
        }
        return job
    }
}
