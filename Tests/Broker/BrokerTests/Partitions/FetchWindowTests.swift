import Testing
import Vocabulary

@testable import Replication

@Suite struct FetchWindowTests {
    private func at(_ milliseconds: Int) -> Instant {
        Instant(nanoseconds: 0).adding(milliseconds: Int64(milliseconds))
    }

    /// The limits in KiB, while every response is full.
    private func limits(roundTripMs: Int, bytesPerMs: Int) -> [Int] {
        var (window, time) = (FetchWindow(), roundTripMs)
        window.received(byteCount: 20, requestedAt: at(0), now: at(time))
        return (0..<6).map { _ in
            let (bytes, start) = (window.bytes, time)
            time += roundTripMs + bytes / bytesPerMs
            window.received(byteCount: bytes, requestedAt: at(start), now: at(time))
            return bytes >> 10
        }
    }

    @Test(arguments: [0, 70, 600])
    func `on a fast link the limit doubles up to the maximum, at any distance`(roundTripMs: Int) {
        #expect(limits(roundTripMs: roundTripMs, bytesPerMs: 100_000) == [256, 512, 1024, 2048, 4096, 4096])
    }

    @Test func `on a slow link a response takes a quarter of a second`() {
        #expect(limits(roundTripMs: 70, bytesPerMs: 4096) == [256, 512, 1000, 1000, 1000, 1000])
        #expect(limits(roundTripMs: 70, bytesPerMs: 700).allSatisfy { $0 == 256 })
    }

    @Test func `small responses shrink the limit only after a second`() {
        var window = FetchWindow()
        window.received(byteCount: 4 << 20, requestedAt: at(0), now: at(0))
        window.received(byteCount: 100, requestedAt: at(400), now: at(900))
        #expect(window.bytes == FetchWindow.bytesMax)
        window.received(byteCount: 100, requestedAt: at(900), now: at(1100))
        #expect(window.bytes == FetchWindow.bytesMin)
    }
}
