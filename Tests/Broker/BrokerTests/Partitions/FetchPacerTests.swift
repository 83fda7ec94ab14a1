import Testing
import Vocabulary

@testable import Replication

struct FetchPacerTests {
    private let start = Instant(nanoseconds: 0)

    /// - Returns: whether the response begins a hold.
    private func respond(
        _ pacer: inout FetchPacer, journaled: [Bool] = [true], byteCount: Int = 1000, afterMs: Int64 = 0
    ) -> Bool {
        let now = start.adding(milliseconds: afterMs)
        for isJournaled in journaled { pacer.appended(isJournaled: isJournaled, now: now) }
        return pacer.responseHandled(byteCount: byteCount, now: now)
    }

    @Test func `the next fetch waits for the journal write`() {
        var pacer = FetchPacer()
        #expect(respond(&pacer) && pacer.isHolding)
        #expect(!respond(&pacer), "a second response does not extend the hold")
        pacer.release()
        #expect(!respond(&pacer, journaled: []), "an empty response has nothing to wait for")
        #expect(!respond(&pacer, byteCount: FetchPacer.responseBytesMax), "the leader has more")
    }

    @Test func `a session with write caching does not wait for another topic's fsync`() {
        var pacer = FetchPacer()
        #expect(!respond(&pacer, journaled: [false, true]))
        #expect(!respond(&pacer, afterMs: FetchPacer.pauseMs - 1))
        #expect(respond(&pacer, afterMs: FetchPacer.pauseMs))
    }

    @Test func `a slow disk is not waited for`() {
        var pacer = FetchPacer()
        for _ in 0..<FetchPacer.timeoutsMax {
            #expect(respond(&pacer))
            pacer.timedOut(now: start)
        }
        #expect(!respond(&pacer))
        #expect(respond(&pacer, afterMs: FetchPacer.pauseMs))
    }
}
