import BrokerRuntime
import Glibc
import Partitions
import Platform
import Testing
import Vocabulary

@testable import Host

struct WorkPoolStallTests {
    private final class Step: Work {
        private let body: @Sendable () -> Void

        init(_ body: @escaping @Sendable () -> Void) { self.body = body }

        func step() -> Bool {
            body()
            return false
        }
    }

    @Test func `work queued behind hung steps still runs`() {
        let isReleased = Monitor(false)
        let finished = Monitor(0)
        let pool = WorkPool(threadsMax: 1) { _ in
            finished.withLock { $0 += 1 }
            finished.wakeAll()
        }
        let hung = (0..<2).map { _ in Step { _ = isReleased.wait { $0 ? true : nil } } }
        for work in hung + [Step {}] { pool.submit(WorkRequest(work, for: nil, loop: .control)) }
        let deadline = SystemClock.instant().adding(milliseconds: 30_000)
        #expect(finished.wait(by: deadline) { $0 > 0 ? $0 : nil } == 1)
        isReleased.withLock { $0 = true }
        isReleased.wakeAll()
        #expect(pool.stop(by: deadline))
    }

    @Test func `a step is stalled when its thread uses no CPU, or after two seconds`() {
        func cpuMs() -> Int {
            var time = timespec()
            clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
            return time.tv_sec * 1000 + time.tv_nsec / 1_000_000
        }
        let start = Instant(nanoseconds: 0)
        var step = StallDetector(at: start)
        let before = cpuMs()
        while cpuMs() < before + 30 {}
        var busy = step
        let busyStalls = [1999, 2000].map { busy.isStalled(at: start.adding(milliseconds: $0)) }
        #expect(busyStalls == [false, true])
        let stalls = [250, 499, 500].map { step.isStalled(at: start.adding(milliseconds: $0)) }
        #expect(stalls == [false, false, true])
    }
}
