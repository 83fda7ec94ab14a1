import Ports
import Testing
import Vocabulary

@testable import Journal

struct BackgroundPaceTests {
    /// Work that takes what it is allowed, beside 60 MB/s of other traffic on a device that serves 131 MB/s.
    @Test func `a backlog gets the spare bandwidth, and leaves no queue`() {
        let budget = WriteBudget()
        var counters = DeviceCounters(bytes: 0, operations: 100, writes: 100, writeMs: 120)
        var (queued, freeAt) = (0.0, Instant(nanoseconds: 0))
        var (taken, longestQueue) = (0, 0.0)
        for ms in Int64(0)..<20_000 {
            let now = Instant(nanoseconds: ms * 1_000_000)
            if now >= freeAt {
                freeAt = budget.takeBackground(500_000, at: now)?.until ?? now
                queued += 500_000
                if ms >= 10_000 { taken += 500_000 }
            }
            let served = min(131_000, queued + 60_000)
            queued += 60_000 - served
            if ms >= 10_000 { longestQueue = max(longestQueue, queued) }
            counters.bytes += Int64(served)
            (counters.operations, counters.writes) = (counters.operations + 1, counters.writes + 1)
            counters.writeMs += 1 + Int64(queued / 131_000)
            if ms % 100 == 0 { budget.update(counters, at: now, smallBytesMin: 0) }
        }
        #expect(taken / 10 > 50_000_000)
        #expect(longestQueue / 131_000 < 30)
    }

    /// Work that takes what it is allowed for some periods. Returns its rate in the last.
    private func lastRate(periods: Int64, unqueuedMs: Double) -> Double {
        let budget = WriteBudget()
        var counters = DeviceCounters(bytes: 0, operations: 100, writes: 100, writeMs: 70)
        var (queued, freeAt, taken) = (0.0, Instant(nanoseconds: 0), 0.0)
        for period in 0..<periods {
            budget.update(counters, at: Instant(nanoseconds: period * 100_000_000), smallBytesMin: 0)
            taken = 0
            for ms in period * 100..<period * 100 + 100 where ms * 1_000_000 >= freeAt.nanoseconds {
                let now = Instant(nanoseconds: ms * 1_000_000)
                freeAt = budget.takeBackground(200_000, at: now)?.until ?? now
                taken += 200_000
            }
            queued += taken
            let writes = Int64(min(queued, 13_100_000) / 262_144)
            queued = max(0, queued - 13_100_000)
            counters.add(writes: writes, bytes: 262_144, ms: unqueuedMs + queued / 131_000)
        }
        return taken * 10
    }

    @Test(arguments: [1.0, 2.5, 4, 8])
    func `large writes that are slow without a queue do not throttle it`(ms: Double) {
        #expect(lastRate(periods: 1200, unqueuedMs: ms) > 105e6)
    }

    @Test func `work that does not end claims more of the bandwidth`() {
        var (pace, device) = (BackgroundPace(), DeviceEstimate())
        var counters = DeviceCounters(bytes: 0, operations: 100, writes: 100, writeMs: 120)
        var extraRates: [Double] = []
        for period in Int64(0)..<1500 {
            let now = Instant(nanoseconds: period * 100_000_000)
            // It takes half of the bandwidth, and other traffic takes the rest of the target.
            let isQueued = period % 200 < 5
            counters.add(writes: 100, bytes: isQueued ? 100_000 : 89_000, ms: isQueued ? 20 : 1.2)
            _ = pace.take(5_000_000, at: now)
            device.add(counters, at: now, isPaced: true)
            pace.update(device, isProbing: false, at: now)
            if period == 30 || period == 1300 { extraRates.append(pace.bytesPerSecond! - 50e6) }
        }
        #expect(extraRates[0] <= 0 && extraRates[1] > 0)
    }

    @Test(arguments: [false, true])
    func `on a device that stays busy, a replica's share rises, and a consumer's does not`(isReplica: Bool) {
        var (pace, device) = (BackgroundPace(), DeviceEstimate())
        var counters = DeviceCounters(bytes: 0, operations: 100, writes: 100, writeMs: 120)
        for period in Int64(0)..<1500 {
            let (now, step) = (Instant(nanoseconds: period * 100_000_000), Int(pace.bytesPerSecond ?? 0) / 10)
            if isReplica { _ = pace.take(step, at: now) } else { pace.didRead(step, reserved: 0, at: now) }
            device.add(counters, at: now, isPaced: true)
            counters.add(writes: 100, bytes: 100_000, ms: 100)
            pace.update(device, isProbing: false, at: now)
        }
        #expect(abs(pace.bytesPerSecond! - (isReplica ? 50e6 : 12.5e6)) < 1e6)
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

    @Test func `a stalled device does not speed it up`() {
        var (pace, device) = (BackgroundPace(), DeviceEstimate())
        var counters = DeviceCounters(bytes: 0, operations: 100, writes: 100, writeMs: 120)
        for period in Int64(0)..<40 {
            let now = Instant(nanoseconds: period * 100_000_000)
            if period < 10 { counters.add(writes: 100, bytes: 100_000, ms: 20) }
            _ = pace.take(Int(pace.bytesPerSecond ?? 0) / 10, at: now)
            device.add(counters, at: now, isPaced: true)
            pace.update(device, isProbing: false, at: now)
        }
        #expect(pace.bytesPerSecond! < 130e6)
    }

    @Test func `on a slow device it starts slowly, and reads take turns`() {
        let (budget, now) = (WriteBudget(), Instant(nanoseconds: 0))
        budget.update(
            DeviceCounters(bytes: 0, operations: 100, writes: 100, writeMs: 120), at: now, smallBytesMin: 0)
        let turns = (0..<3).map { _ in budget.reserveRead(1_600_000, at: now).milliseconds(since: now) }
        #expect(turns == [0, 80, 180])
        // The page cache had the last.
        budget.didRead(0, reserved: 1_600_000, at: now)
        #expect(budget.reserveRead(0, at: now).milliseconds(since: now) == 180)
    }

    @Test func `it is not paused on a device without counters`() {
        #expect(WriteBudget().takeBackground(1 << 30, at: Instant(nanoseconds: 0)) == nil)
    }
}
