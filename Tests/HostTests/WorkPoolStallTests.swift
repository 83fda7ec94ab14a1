import Loops
import Partitions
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
        for work in hung + [Step {}] { pool.run(WorkRequest(work, for: nil, loop: .control)) }
        let deadline = SystemClock.instant().adding(milliseconds: 30_000)
        #expect(finished.wait(by: deadline) { $0 > 0 ? $0 : nil } == 1)
        isReleased.withLock { $0 = true }
        isReleased.wakeAll()
        #expect(pool.stop(by: deadline))
    }
}
