import Testing
import Vocabulary

@testable import Journal

/// A journal that writes without a break, in 1 ms unless a background step is running.
private struct Device {
    var pacer = IOPacer()
    var now = Instant(nanoseconds: 0)

    mutating func write(forMs total: Int64, eachMs: Int64 = 1) {
        for _ in 0..<total / eachMs {
            let began = exchange(&now, with: now.adding(milliseconds: eachMs))
            pacer.writeEnded(began: began, now: now)
        }
    }

    /// - Returns: the length of the pause that follows, in milliseconds.
    @discardableResult
    mutating func step(ms: Int64 = 4, slowdown: Int64, readers: Int = 1) -> Int64 {
        let began = now
        pacer.stepBegan(at: now)
        write(forMs: ms, eachMs: slowdown)
        for _ in 0..<readers { pacer.stepEnded(began: began, now: now, readBytes: 1 << 20) }
        let pause = pacer.readPauseEnd(at: now)?.milliseconds(since: now) ?? 0
        write(forMs: pause)
        return pause
    }

    init(slowdown: Int64) { for _ in 0..<60 { step(slowdown: slowdown) } }
}

struct IOPacerTests {
    @Test(arguments: [(1, 0), (2, 28), (4, 28)] as [(Int64, Int64)])
    func `steps pause only if they slow the journal, and keep an eighth of the time`(
        slowdown: Int64, pause: Int64
    ) {
        var device = Device(slowdown: slowdown)
        #expect(device.step(slowdown: slowdown) == pause)
        #expect(device.step(slowdown: slowdown, readers: 10) == pause)
    }

    @Test func `a stalled step is followed by a short pause`() {
        var device = Device(slowdown: 4)
        #expect(device.step(ms: 5000, slowdown: 5000) == 50)
    }

    @Test func `pauses end when steps no longer slow the journal`() {
        var device = Device(slowdown: 4)
        #expect((0..<20).map { _ in device.step(slowdown: 1) }.last == 0)
    }

    @Test func `pauses continue if the writes between the steps are slow too`() {
        var device = Device(slowdown: 1)
        device.write(forMs: 2000)
        device.step(slowdown: 4)
        for _ in 0..<50 {
            device.step(slowdown: 4)
            device.write(forMs: 400, eachMs: 4)
        }
        #expect(device.step(slowdown: 4) == 28)
        // The device is as slow without any steps.
        device.write(forMs: 2000, eachMs: 4)
        #expect(device.step(slowdown: 4) == 0)
    }

    @Test func `nothing waits for an idle journal`() {
        var device = Device(slowdown: 4)
        let later = device.now.adding(milliseconds: 1000)
        device.pacer.stepEnded(began: device.now, now: later)
        #expect(!device.pacer.isJournalActive(at: later) && device.pacer.pauseEnd(at: later) == nil)
    }

    @Test func `a consumer reads twice what is produced without a pause`() {
        var device = Device(slowdown: 4)
        device.pacer.appended(2 << 20)
        #expect((0..<5).map { _ in device.step(slowdown: 4) } == [0, 0, 0, 0, 28])
    }
}
