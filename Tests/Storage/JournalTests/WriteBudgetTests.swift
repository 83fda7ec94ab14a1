import Ports
import Testing
import Vocabulary

@testable import Journal

extension DeviceCounters {
    mutating func add(writes count: Int64, bytes size: Int64, ms: Double) {
        (bytes, operations, writes) = (bytes + count * size, operations + count, writes + count)
        writeMs += Int64(Double(count) * ms)
    }
}

/// Partitions at fixed rates on a volume with limits, one period at a time.
private struct Volume {
    let budget = WriteBudget()
    var bandwidth = 131e6
    var operations = 3000.0
    var latencyMs = 1.2
    /// Bytes per second.
    var rates: [Double]
    var readRate = 0.0
    private(set) var choices: [JournalChoice]
    private(set) var queuedBytes = 0.0
    private(set) var longestDelayMs = 0.0
    private var counters = DeviceCounters(bytes: 0, operations: 100, writes: 100, writeMs: 120)
    private var now = Instant(nanoseconds: 0)

    init(_ rates: [Double]) {
        self.rates = rates
        choices = Array(repeating: JournalChoice(), count: rates.count)
        budget.update(counters, at: now, smallBytesMin: 32 << 10)
    }

    init(partitions: Int, megabytes: Double) {
        self.init(Array(repeating: megabytes * 1e6 / Double(partitions), count: partitions))
    }

    var bypassing: [Int] { choices.indices.filter { choices[$0].isBypassing } }

    mutating func setLoad(megabytes: Double) {
        rates = rates.map { _ in megabytes * 1e6 / Double(rates.count) }
    }

    mutating func run(seconds: Double) {
        longestDelayMs = 0
        for _ in 0..<Int(seconds * 10) { step() }
    }

    private mutating func step() {
        let demand =
            readRate + rates.indices.reduce(0) { $0 + rates[$1] * (choices[$1].isBypassing ? 1.05 : 2.1) }
        let served = min(bandwidth / 10, queuedBytes + demand / 10)
        queuedBytes += demand / 10 - served
        let inFlight = 1 + 2 * Double(min(16, bypassing.count))
        let delayMs = max(latencyMs, inFlight / operations * 1000) + queuedBytes / bandwidth * 1000
        let cycleMs = max(2 * delayMs, 2.3 * Double(bypassing.count) / operations * 1000)
        let writes = Int64(max(served / 262_144, inFlight / delayMs * 100))
        longestDelayMs = max(longestDelayMs, delayMs)
        counters.bytes += Int64(served)
        counters.operations += writes
        counters.writes += writes
        counters.writeMs += Int64(Double(writes) * delayMs)
        now = now.adding(milliseconds: WritePlan.periodMs)
        budget.update(counters, at: now, smallBytesMin: 32 << 10)
        for (index, rate) in rates.enumerated() where rate > 0 {
            if choices[index].isBypassing {
                choices[index].appended(Int(rate / 10), backlog: 0, budget)
                choices[index].syncEnded(arrivedBytes: Int(rate * cycleMs / 1000), budget)
            } else {
                choices[index].appended(Int(rate / 10), backlog: Int(rate * 1.5 * delayMs / 1000), budget)
            }
        }
    }
}

struct WriteBudgetTests {
    @Test func `a load that the journal can carry stays in it`() {
        var volume = Volume(partitions: 12, megabytes: 55)
        volume.run(seconds: 20)
        #expect(volume.bypassing.isEmpty && !volume.budget.device.knowsLimits)
    }

    @Test(arguments: [(12, 80.0), (12, 110), (100, 80), (100, 105)])
    func `partitions leave the journal until the queue is gone, and return when the load falls`(
        count: Int, load: Double
    ) {
        var volume = Volume(partitions: count, megabytes: load)
        volume.run(seconds: 10)
        #expect(abs(volume.budget.device.limits.bytes / volume.bandwidth - 1) < 0.1)
        volume.run(seconds: 20)
        #expect(volume.longestDelayMs < 50)
        if load == 80 { #expect(volume.bypassing.count <= count * 3 / 4) }
        volume.setLoad(megabytes: 40)
        volume.run(seconds: 3)
        #expect(volume.bypassing.isEmpty)
    }

    @Test func `the busiest partitions leave first`() {
        var volume = Volume(Array(repeating: 2e6, count: 20) + Array(repeating: 8e6, count: 4))
        volume.run(seconds: 20)
        #expect(!volume.bypassing.isEmpty && volume.bypassing.allSatisfy { $0 >= 20 })
    }

    @Test func `reads draw on the same bandwidth`() {
        var volume = Volume(partitions: 12, megabytes: 52)
        volume.readRate = 46e6
        volume.run(seconds: 10)
        volume.run(seconds: 20)
        #expect(volume.longestDelayMs < 50 && !volume.bypassing.isEmpty)
    }

    @Test func `a queue does not make quiet partitions spend operations`() {
        var volume = Volume(partitions: 1000, megabytes: 10)
        volume.readRate = 112e6
        volume.run(seconds: 10)
        #expect(volume.budget.device.isShortOfBandwidth && volume.bypassing.isEmpty)
    }

    @Test func `the limit follows a volume that has used up its burst credits, and one that was upgraded`() {
        var volume = Volume(partitions: 12, megabytes: 130)
        volume.bandwidth = 250e6
        volume.run(seconds: 10)
        volume.bandwidth = 131e6
        volume.setLoad(megabytes: 100)
        volume.run(seconds: 10)
        #expect(abs(volume.budget.device.limits.bytes / 131e6 - 1) < 0.15)
        #expect(volume.queuedBytes < 5e6)
        volume.bandwidth = 500e6
        volume.run(seconds: 120)
        #expect(volume.budget.device.limits.bytes > 150e6 && !volume.budget.device.isQueueing)
    }

    @Test func `a bandwidth that was underestimated is corrected`() {
        var volume = Volume(partitions: 12, megabytes: 50)
        volume.bandwidth = 55e6
        volume.run(seconds: 10)
        #expect(volume.bypassing.count > 9)
        volume.bandwidth = 131e6
        volume.run(seconds: 90)
        #expect(volume.bypassing.isEmpty && !volume.budget.device.isShortOfBandwidth)
    }

    @Test func `a volume is reported as saturated only while it cannot keep up`() {
        var volume = Volume(partitions: 12, megabytes: 80)
        volume.run(seconds: 60)
        #expect(!volume.budget.device.isSaturated)
        volume.setLoad(megabytes: 126)
        volume.run(seconds: 30)
        #expect(volume.budget.device.isSaturated)
        volume.setLoad(megabytes: 10)
        volume.run(seconds: 30)
        #expect(!volume.budget.device.isSaturated)
    }

    @Test func `where operations are dear, a larger backlog stays in the journal`() {
        var device = DeviceEstimate()
        for period in Int64(1)...5 {
            let counters = DeviceCounters(
                bytes: period * 10_000_000, operations: period * 40, writes: period * 40,
                writeMs: period * 200)
            device.add(counters, at: Instant(nanoseconds: period * 100_000_000))
        }
        #expect(
            WritePlan(device, hasRounds: false, smallBytesMin: 0).largeBytes > 2
                * WritePlan.cpuBytes)
    }

    @Test(arguments: [(writeMs: Int64(1), factor: 2), (writeMs: 500, factor: 1)])
    func `a fast device keeps a larger backlog in the journal, until its writes queue`(
        writeMs: Int64, factor: Int
    ) {
        let budget = WriteBudget()
        var counters = DeviceCounters(bytes: 0, operations: 1000, writes: 1000, writeMs: 100)
        for period in Int64(0)..<10 {
            budget.update(counters, at: Instant(nanoseconds: period * 100_000_000), smallBytesMin: 0)
            counters.add(writes: 100, bytes: 100_000, ms: Double(writeMs) / 100)
        }
        #expect(budget.largeBytes == factor * WritePlan.cpuBytes)
    }

    @Test func `a queue for operations is saturation too, and keeps large backlogs in the journal`() {
        let budget = WriteBudget()
        var counters = DeviceCounters(bytes: 0, operations: 100, writes: 100, writeMs: 500)
        for period in Int64(0)..<400 {
            budget.update(counters, at: Instant(nanoseconds: period * 100_000_000), smallBytesMin: 0)
            counters.add(writes: 50, bytes: period % 8 < 2 ? 80_000 : 30_000, ms: 40)
        }
        #expect(budget.device.isSaturated && budget.largeBytes == 1 << 20)
    }

    @Test func `a connection may queue a tenth of a second of a saturated volume`() {
        var volume = Volume(partitions: 12, megabytes: 126)
        volume.run(seconds: 10)
        #expect((12_000_000...14_000_000).contains(volume.budget.pipelineBytes))
        #expect(WriteBudget().pipelineBytes == 0)
    }

    @Test func `without counters, only a large backlog bypasses the journal`() {
        let budget = WriteBudget()
        var choice = JournalChoice()
        choice.appended(100, backlog: WritePlan.cpuBytes, budget)
        #expect(!choice.isBypassing)
        choice.appended(100, backlog: WritePlan.cpuBytes + 1, budget)
        choice.syncEnded(arrivedBytes: WritePlan.cpuBytes / 3, budget)
        #expect(choice.isBypassing)
        choice.syncEnded(arrivedBytes: WritePlan.cpuBytes / 3 - 1, budget)
        #expect(!choice.isBypassing)
    }

    @Test func `a volume that has become slower is not taken for a saturated one`() {
        var device = DeviceEstimate()
        var counters = DeviceCounters(bytes: 0, operations: 1000, writes: 1000, writeMs: 299)
        for period in Int64(0)..<600 {
            device.add(counters, at: Instant(nanoseconds: period * 100_000_000))
            #expect(!device.knowsLimits)
            // At first the device is idle for part of the time.
            counters.add(writes: period < 200 ? 20 : 60, bytes: 16_384, ms: 3)
        }
        #expect(abs(device.latencyMs! - 3) < 0.1)
    }

    @Test func `a burst does not raise a proven limit`() {
        var (device, counters) = (
            DeviceEstimate(), DeviceCounters(bytes: 0, operations: 100, writes: 100, writeMs: 120)
        )
        let samples =
            Array(repeating: (131, 20.0), count: 10) + [(80, 1.2), (165, 1.2), (150, 1.2), (120, 1.2)]
        for (period, (megabytes, ms)) in samples.enumerated() {
            let writes = Int64(period == 1 || period == 2 ? 300 : 100)
            counters.add(writes: writes, bytes: Int64(megabytes) * 100_000 / writes, ms: ms)
            device.add(counters, at: Instant(nanoseconds: Int64(period) * 100_000_000))
        }
        #expect(abs(device.limits.bytes - 131e6) < 1e6)
    }

    @Test func `a bandwidth that a burst has raised falls again, although the operations are steady too`() {
        var (device, counters) = (
            DeviceEstimate(), DeviceCounters(bytes: 0, operations: 100, writes: 100, writeMs: 120)
        )
        for period in Int64(0)..<200 {
            let writes: Int64 = 60 + period % 8 / 4 * 8
            counters.add(writes: writes, bytes: (period < 5 ? 1_950_000 : 1_600_000) / writes, ms: 10)
            device.add(counters, at: Instant(nanoseconds: period * 100_000_000))
        }
        #expect(abs(device.limits.bytes / 16e6 - 1) < 0.05)
    }

    @Test func `counters that wrap change no estimate`() {
        var device = DeviceEstimate()
        device.add(
            DeviceCounters(bytes: 0, operations: 1000, writes: 1000, writeMs: 999),
            at: Instant(nanoseconds: 0))
        device.add(
            DeviceCounters(bytes: 10, operations: 2000, writes: 2000, writeMs: 5),
            at: Instant(nanoseconds: 100))
        #expect(device.latencyMs == 1 && device.limits == DeviceEstimate.Rates())
    }
}

struct RoundPaceTests {
    /// Each fsync costs two operations.
    private func run(
        _ budget: WriteBudget, _ counters: inout DeviceCounters, partitions: Int, periods: Range<Int64>,
        limit: Double = 3000
    ) -> Double {
        var operations = 0.0
        for period in periods {
            let wanted = 2.2 * Double(partitions) * 1000 / max(2.4, Double(budget.roundMs))
            operations = min(limit, 100 + wanted)
            for _ in 0..<Int((operations - 100) / 22) { budget.noteFsync() }
            let writes = Int64(operations / 10)
            // The journal has shown the bandwidth before.
            counters.bytes += partitions == 0 ? 13_000_000 : 8_000_000
            (counters.operations, counters.writes) = (counters.operations + writes, counters.writes + writes)
            counters.writeMs += Int64(
                Double(writes) * (operations < limit ? 1.2 : max(8, Double(budget.roundMs))))
            budget.update(counters, at: Instant(nanoseconds: period * 100_000_000), smallBytesMin: 0)
        }
        return operations
    }

    @Test func `rounds shorten again when the device has regained its operations`() {
        let budget = WriteBudget()
        var counters = DeviceCounters()
        _ = run(budget, &counters, partitions: 0, periods: 0..<5)
        #expect(run(budget, &counters, partitions: 12, periods: 5..<300, limit: 1000) < 1000)
        #expect(run(budget, &counters, partitions: 12, periods: 300..<1200) > 2000)
    }

    @Test(arguments: [6, 12, 100])
    func `rounds leave operations to spare, and end with the fsyncs`(partitions: Int) {
        let budget = WriteBudget()
        var counters = DeviceCounters()
        _ = run(budget, &counters, partitions: 0, periods: 0..<5)
        #expect(budget.roundMs == 0)
        #expect((2000...2800).contains(run(budget, &counters, partitions: partitions, periods: 5..<600)))
        #expect(budget.device.knowsLimits)
        _ = run(budget, &counters, partitions: 0, periods: 600..<610)
        #expect(budget.roundMs == 0)
    }
}
