import Ports
import Testing
import Vocabulary

@testable import Journal

/// A device with one queue, a producer with 5 MB in flight, and background work that takes what it is allowed.
private struct LoadedDevice {
    let budget = WriteBudget()
    var bytesPerMs = 131_000.0
    var latencyMs = 1.2
    /// Nil: there is no producer.
    var producedPerMs: Double? = 60_000
    var hasBacklog = true
    /// False: the kernel counts in ticks, and reports no time for short writes.
    var countsTime = true
    /// What the device may write at once after it has been below its bandwidth.
    var burstBytes = 0.0
    private var credit = 0.0
    private var counters = DeviceCounters()
    private var (ms, queued, freeAt) = (Int64(0), 0.0, Instant(nanoseconds: 0))
    private var (written, producerQueued) = (0.0, 0.0)
    /// It ends when the device has written what was queued before it.
    private var commit: (beganMs: Int64, written: Double)?

    /// Returns the background rate and the longest commit.
    @discardableResult
    mutating func run(seconds: Int64) -> (rate: Double, commitMs: Double) {
        var (taken, longest) = (0.0, 0.0)
        for _ in 0..<seconds * 1000 {
            ms += 1
            let now = Instant(nanoseconds: ms * 1_000_000)
            if hasBacklog, now >= freeAt {
                freeAt = budget.takeBackground(200_000, at: now).until
                queued += 200_000
                taken += 200_000
            }
            let produced = min(producedPerMs ?? 0, 5_000_000 - producerQueued)
            queued += produced
            let served = min(bytesPerMs + credit, queued)
            credit = min(burstBytes, credit + bytesPerMs - served)
            producerQueued = (producerQueued + produced) * (1 - served / max(1, queued))
            (queued, written) = (queued - served, written + served)
            let writeMs = latencyMs + queued / bytesPerMs
            if let commit, written >= commit.written, Double(ms - commit.beganMs) >= latencyMs.rounded(.down)
            {
                let duration = max(latencyMs, Double(ms - commit.beganMs))
                budget.commitEnded(after: Int64(duration * 1e6))
                (longest, self.commit) = (max(longest, duration), nil)
            }
            if commit == nil, producedPerMs != nil {
                budget.commitBegan()
                commit = (ms, written + queued)
            }
            if served > 0 { counters.add(writes: 1, bytes: Int64(served), ms: countsTime ? writeMs : 0) }
            if ms % 100 == 0 { budget.update(counters, at: now, smallBytesMin: 0) }
        }
        return (taken / Double(seconds), longest)
    }
}

struct BackgroundPaceTests {
    @Test(arguments: [true, false])
    func `a backlog gets the spare bandwidth, and leaves a short queue`(countsTime: Bool) {
        var device = LoadedDevice()
        device.countsTime = countsTime
        device.run(seconds: 5)
        let (rate, commitMs) = device.run(seconds: 10)
        #expect(rate > 55e6 && commitMs < 40)
        #expect(device.budget.device.isSlow)
    }

    @Test func `a volume that allows bursts is not flooded again and again`() {
        var device = LoadedDevice()
        (device.burstBytes, device.producedPerMs) = (10e6, 1000)
        device.run(seconds: 5)
        let (rate, commitMs) = device.run(seconds: 30)
        #expect(rate > 110e6 && commitMs < 25)
    }

    @Test(arguments: [nil, 1000.0])
    func `the rate recovers within seconds of a slow spell`(producedPerMs: Double?) {
        var device = LoadedDevice()
        device.producedPerMs = producedPerMs
        device.run(seconds: 5)
        device.bytesPerMs = 6000
        device.run(seconds: 10)
        device.bytesPerMs = 131_000
        device.run(seconds: 5)
        #expect(device.run(seconds: 5).rate > 100e6)
    }

    @Test(arguments: [1.0, 2.5, 4, 8])
    func `writes that are slow without a queue do not throttle it`(ms: Double) {
        var device = LoadedDevice()
        (device.latencyMs, device.producedPerMs) = (ms, 1000)
        device.run(seconds: 10)
        #expect(device.run(seconds: 10).rate > 105e6)
    }

    @Test func `on a device that stays busy, a replica gets a share, which rises`() {
        var device = LoadedDevice()
        device.producedPerMs = 140_000
        #expect((5e6...20e6).contains(device.run(seconds: 30).rate))
        device.run(seconds: 70)
        #expect(device.run(seconds: 20).rate > 25e6)
    }

    @Test func `a stalled device does not speed it up`() {
        var device = LoadedDevice()
        device.run(seconds: 5)
        device.bytesPerMs = 1
        device.run(seconds: 3)
        #expect(device.run(seconds: 1).rate < 10e6)
    }

    @Test(arguments: [false, true], [2, 12])
    func `partitions return to the journal only after a lasting lull that no backlog fills`(
        hasBacklog: Bool, lullPeriods: Int64
    ) {
        let budget = WriteBudget()
        var counters = DeviceCounters(bytes: 0, operations: 100, writes: 100, writeMs: 120)
        for period in Int64(0)..<10 + lullPeriods {
            let now = Instant(nanoseconds: period * 100_000_000)
            counters.add(writes: 100, bytes: period < 10 ? 131_000 : 70_000, ms: period < 10 ? 20 : 1.2)
            if hasBacklog { _ = budget.takeBackground(5_000_000, at: now) }
            budget.update(counters, at: now, smallBytesMin: 0)
        }
        #expect(budget.takeReturn(rate: 500_000) == (!hasBacklog && lullPeriods > 10))
    }

    @Test func `reads take turns`() {
        let (budget, now) = (WriteBudget(), Instant(nanoseconds: 0))
        let turns = (0..<3).map { _ in budget.reserveRead(3_200_000, at: now).milliseconds(since: now) }
        #expect(turns == [0, 80, 180])
        // The page cache had the last.
        budget.didRead(0, reserved: 3_200_000, at: now)
        #expect(budget.reserveRead(0, at: now).milliseconds(since: now) == 180)
    }

    @Test func `writers that do not wait may be ahead by a second, and by less once writes queue`() {
        var device = LoadedDevice()
        (device.hasBacklog, device.producedPerMs) = (false, 100_000)
        device.run(seconds: 2)
        let budget = device.budget
        budget.changeSyncing(by: 60_000_000)
        #expect(!budget.isFull(journalBytes: 0, isCached: false))
        #expect(budget.isFull(journalBytes: 60_000_000, isCached: false))
        device.producedPerMs = 200_000
        device.run(seconds: 2)
        #expect(budget.isFull(journalBytes: 0, isCached: false))
        #expect(!budget.isFull(journalBytes: 0, isCached: true))
        budget.changeSyncing(by: -60_000_000)
        #expect(!budget.isFull(journalBytes: 0, isCached: false))
    }
}
