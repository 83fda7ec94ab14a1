import Platform
import Testing
import Vocabulary

struct ThreadPoolTests {
    private struct AlwaysStalled: StallWatch {
        static let windowMs: Int64 = 1
        init(at now: Instant) {}
        func isStalled(at now: Instant) -> Bool { true }
    }

    private struct Progress {
        var started: [Int] = []
        var endedThreads: Int = 0
        var isReleased: Bool = false
    }

    private let progress: Monitor<Progress> = Monitor(Progress())
    private let deadline: Instant = SystemClock.instant().adding(milliseconds: 60_000)

    /// Each job blocks until `release`.
    private func makePool(
        threadsMax: Int = 1, limit: QueueLimit = .byCallers, idleMs: Int64? = nil, spares: SpareThreads? = nil
    ) -> ThreadPool<Int> {
        ThreadPool("test", threadsMax: threadsMax, limit: limit, idleMs: idleMs, spares: spares) { worker in
            while let job = worker.next() {
                update { $0.started.append(job) }
                _ = reaches { $0.isReleased }
            }
            update { $0.endedThreads += 1 }
        }
    }

    private func update(_ change: (inout Progress) -> Void) {
        progress.withLock(change)
        progress.wakeAll()
    }

    private func release() { update { $0.isReleased = true } }
    private func reaches(_ holds: (Progress) -> Bool) -> Bool {
        progress.wait(by: deadline) { holds($0) ? true : nil } ?? false
    }

    private func drain(_ pool: ThreadPool<Int>) -> Progress {
        release()
        #expect(pool.stop(by: deadline, drains: true))
        return progress.withLock { $0 }
    }

    @Test(arguments: [0, 2, 100]) func `threads start on demand, up to the limit`(jobs: Int) {
        let pool = makePool(threadsMax: 3)
        for job in 0..<jobs { pool.submit(job) }
        let result = drain(pool)
        #expect(result.started.sorted() == Array(0..<jobs) && result.endedThreads == min(jobs, 3))
    }

    @Test(arguments: [QueueLimit.queued(2), .queuedOrRunning(3)])
    func `a full queue takes only exempt jobs, and urgent ones go first`(limit: QueueLimit) {
        let pool = makePool(limit: limit)
        pool.submit(0)
        #expect(reaches { $0.started == [0] })
        #expect([1, 2, 3].map { pool.submit($0) } == [true, true, false])
        #expect(pool.submit(4, .exempt) && pool.submit(5, .urgent))
        pool.resubmit(6)
        #expect(drain(pool).started == [0, 5, 1, 2, 4, 6])
    }

    @Test func `stopping drops the queue and reports a blocked thread`() {
        let pool = makePool()
        pool.submit(all: [0, 1, 2])
        #expect(reaches { $0.started == [0] })
        #expect(!pool.stop(by: SystemClock.instant()))
        #expect(!pool.submit(3, .urgent))
        #expect(drain(pool).started == [0])
    }

    @Test func `jobs that are taken from the queue do not run`() {
        let pool = makePool()
        pool.submit(all: [0, 1, 2, 9, 3])
        #expect(reaches { $0.started == [0] })
        #expect(pool.takeQueued(countMin: 5).isEmpty)
        #expect(pool.takeQueued(countMin: 4) { $0 < 9 } == [1, 2])
        #expect(drain(pool).started == [0, 9, 3])
    }

    @Test func `a limited number of spares replace stalled threads`() {
        let pool = makePool(spares: (count: 2, watch: AlwaysStalled.self))
        pool.submit(all: [0, 1, 2, 3, 4])
        #expect(reaches { $0.started.count == 3 })
        #expect(pool.cancel() == [3, 4])
        #expect(drain(pool).endedThreads == 3)
    }

    @Test func `no job is lost while idle threads end`() throws {
        let pool = makePool(idleMs: 0)
        release()
        for job in 0..<200 {
            pool.submit(job)
            try #require(reaches { $0.started.last == job })
        }
        #expect(reaches { _ in !pool.hasThreads })
    }
}
