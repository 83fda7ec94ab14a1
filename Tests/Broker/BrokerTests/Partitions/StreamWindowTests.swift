import Testing
import Vocabulary

@testable import Replication

struct StreamWindowTests {
    private var window = StreamWindow()

    private func at(_ milliseconds: Int64) -> Instant { Instant(nanoseconds: milliseconds * 1_000_000) }

    private mutating func send(_ byteCount: Int, at time: Int64) -> Bool {
        window.didQueue(byteCount)
        return window.endRound(now: at(time))
    }

    @Test mutating func `a small round waits for the one before, but not for long`() {
        var sent = [send(100, at: 0)]
        window.acknowledged(100, now: at(1))
        sent += [
            send(100, at: 1), send(100, at: 1), send(0, at: 2), send(0, at: 3), send(16 << 10, at: 3),
            send(100, at: 3),
        ]
        #expect(sent == [true, true, false, false, true, true, false])
        window.acknowledged(300 + 16 << 10, now: at(4))
        let isReleased = send(0, at: 4)
        #expect(isReleased && window.heldUntil == nil)
    }

    @Test(arguments: [10, 100, 600] as [Int64])
    mutating func `a distant link gets the whole window, and no round waits`(roundTripMs: Int64) {
        var total = 0
        for trip in Int64(0)..<20 {
            total += window.room
            let sent = [send(window.room - 1, at: trip * roundTripMs), send(1, at: trip * roundTripMs)]
            #expect(sent == [true, true])
            window.acknowledged(Int64(total), now: at((trip + 1) * roundTripMs))
        }
        #expect(window.room == StreamWindow.bytesRange.upperBound)
    }

    @Test mutating func `a slow link has less than a second in flight`() {
        var queued = 0
        for step in Int64(1)...500 {
            queued += max(0, window.room)
            _ = send(max(0, window.room), at: 10 * step - 10)
            window.acknowledged(20_000 * step, now: at(10 * step))
            #expect((1..<2_000_000).contains(queued - 20_000 * Int(step)))
        }
    }
}
