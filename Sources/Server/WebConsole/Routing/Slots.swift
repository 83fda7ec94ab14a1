import Platform
import Vocabulary

/// Limits how many of something run at once.
final class Slots: Sendable {
    private let free: Monitor<Int>
    private let refusal: String

    init(_ count: Int, of what: String) {
        free = Monitor(count)
        refusal = "This broker already serves \(count) \(what). Retry, or use another broker."
    }

    func take(waitingMs: Int64 = 0) throws(APIError) {
        let taken: Void? = free.wait(by: SystemClock.instant().adding(milliseconds: waitingMs)) { free in
            guard free > 0 else { return nil }
            free -= 1
            return ()
        }
        if taken == nil { throw APIError(503, "TOO_MANY_REQUESTS", refusal) }
    }

    func release() {
        free.withLock { $0 += 1 }
        free.wakeAll()
    }
}
