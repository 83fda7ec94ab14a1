import Metadata
import Testing
import Vocabulary

@testable import Replication

struct FetchPacerTests {
    private let first = TopicIDPartition(topic: TopicID(high: 1, low: 1), partition: 0)
    private let last = TopicIDPartition(topic: TopicID(high: 1, low: 1), partition: 1)
    private let now = Instant(nanoseconds: 0)

    /// - Returns: whether the response begins a hold.
    private func respond(
        _ pacer: inout FetchPacer, journaled: [Bool], byteCount: Int = 1000, afterMs: Int64 = 0
    ) -> Bool {
        let now = now.adding(milliseconds: afterMs)
        for (key, isJournaled) in zip([first, last], journaled) {
            pacer.appended(to: key, isJournaled: isJournaled, now: now)
        }
        return pacer.responseHandled(byteCount: byteCount, now: now)
    }

    @Test func `the next fetch waits for the last journaled partition`() {
        var pacer = FetchPacer()
        #expect(respond(&pacer, journaled: [true, true]))
        #expect(pacer.isHolding && pacer.waits(for: last) && !pacer.waits(for: first))
        #expect(!respond(&pacer, journaled: [true]), "a second response does not extend the hold")
        pacer.release()
        #expect(!respond(&pacer, journaled: []), "an empty response has nothing to wait for")
    }

    @Test func `a large response is followed by a fetch at once`() {
        var pacer = FetchPacer()
        #expect(!respond(&pacer, journaled: [true], byteCount: FetchPacer.responseBytesMax))
    }

    @Test func `a session with write caching does not wait for another topic's fsync`() {
        var pacer = FetchPacer()
        #expect(!respond(&pacer, journaled: [false, true]))
        #expect(!respond(&pacer, journaled: [true], afterMs: FetchPacer.bypassMs - 1))
        #expect(respond(&pacer, journaled: [true], afterMs: FetchPacer.bypassMs))
    }
}
