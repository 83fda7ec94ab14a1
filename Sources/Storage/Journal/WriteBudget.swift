package import Ports
import Synchronization
package import Vocabulary

/// Shares a log directory's `WritePlan` among its partitions. One thread updates it, and any may draw on it.
///
/// The fields are read one by one. A mix of two plans can only make a partition choose the dearer way for a moment.
package final class WriteBudget: Sendable {
    private struct State {
        var device: DeviceEstimate = DeviceEstimate()
        var probe: BandwidthProbe = BandwidthProbe()
        var rounds: RoundPace = RoundPace()
    }

    private let state: Mutex<State> = Mutex(State())
    private let background: Mutex<BackgroundPace> = Mutex(BackgroundPace())
    private let currentPeriod: Atomic<Int> = Atomic(0)
    private let large: Atomic<Int> = Atomic(WritePlan.cpuBytes)
    private let returning: Atomic<Int> = Atomic(WritePlan.cpuBytes / 3)
    private let small: Atomic<Int> = Atomic(0)
    private let shift: Atomic<Int> = Atomic(.max)
    private let isProbe: Atomic<Bool> = Atomic(false)
    private let round: Atomic<Int64> = Atomic(0)
    private let pipeline: Atomic<Int> = Atomic(0)
    private let fsyncs: Atomic<Int> = Atomic(0)
    /// The highest rate of a journaled partition, in this period and in the last.
    private let highestRate: Atomic<Int> = Atomic(0)
    private let lastHighestRate: Atomic<Int> = Atomic(0)

    package init() {}

    package var device: DeviceEstimate { state.withLock { $0.device } }
    package var largeBytes: Int { large.load(ordering: .relaxed) }
    /// Unless it is zero, a partition that bypasses the journal begins its fsyncs at multiples of this. See `RoundPace`.
    package var roundMs: Int64 { round.load(ordering: .relaxed) }
    /// Unless it is zero, the unacknowledged bytes of one connection. More would only delay every other producer.
    package var pipelineBytes: Int { pipeline.load(ordering: .relaxed) }
    var returnBytes: Int { returning.load(ordering: .relaxed) }
    var smallBytes: Int { small.load(ordering: .relaxed) }
    var period: Int { currentPeriod.load(ordering: .relaxed) }

    /// Begins a period. Call it every `WritePlan.periodMs` while the device is busy.
    /// - Parameter smallBytesMin: see `WritePlan`. Nil only measures the device, for a journal on another one.
    package func update(_ counters: DeviceCounters, at now: Instant, smallBytesMin: Int?) {
        let fsyncsPerSecond =
            Double(fsyncs.exchange(0, ordering: .relaxed)) * 1000 / Double(WritePlan.periodMs)
        let isPaced: Bool = background.withLock { $0.isRunning && $0.bytesPerSecond != nil }
        let (device, probe, roundMs) = state.withLock { state in
            state.device.add(counters, at: now, roundMs: state.rounds.roundMs, isPaced: isPaced)
            if smallBytesMin != nil { state.rounds.update(state.device, fsyncsPerSecond: fsyncsPerSecond) }
            return (state.device, state.probe.advance(state.device), state.rounds.roundMs)
        }
        round.store(Int64(roundMs.rounded()), ordering: .relaxed)
        let pipelineSeconds: Double = device.knowsLimits ? 0.1 : 1
        pipeline.store(
            device.isSlow ? Int(pipelineSeconds * max(device.limits.bytes, 16e6)) : 0, ordering: .relaxed)
        let (hasBackground, isHeldBack): (Bool, Bool) = background.withLock {
            $0.update(device, isProbing: probe != .idle, at: now)
            return ($0.isRunning, $0.isHeldBack)
        }
        guard let smallBytesMin else { return }
        // Background work takes all that a probe offers.
        let plan = WritePlan(
            device, probe: hasBackground && probe == .starting ? .holding : probe, hasRounds: roundMs > 0,
            smallBytesMin: smallBytesMin)
        large.store(plan.largeBytes, ordering: .relaxed)
        returning.store(plan.returnBytes, ordering: .relaxed)
        small.store(plan.smallBytes, ordering: .relaxed)
        // If both claimed the spare bandwidth, the device would be flooded and drained in turns.
        shift.store(
            isHeldBack && device.knowsLimits ? min(0, plan.shiftBytes) : plan.shiftBytes, ordering: .relaxed)
        isProbe.store(plan.isProbe, ordering: .relaxed)
        lastHighestRate.store(highestRate.exchange(0, ordering: .relaxed), ordering: .relaxed)
        currentPeriod.wrappingAdd(1, ordering: .relaxed)
    }

    /// See `BackgroundPace` for these three.
    package func takeBackground(_ byteCount: Int, at now: Instant) -> BackgroundPace.Pause? {
        background.withLock { $0.take(byteCount, at: now) }
    }

    package func reserveRead(_ byteCount: Int, at now: Instant) -> Instant {
        background.withLock { $0.reserve(byteCount, at: now) }
    }

    package func didRead(_ byteCount: Int, reserved: Int, at now: Instant) {
        background.withLock { $0.didRead(byteCount, reserved: reserved, at: now) }
    }

    func noteFsync() { fsyncs.wrappingAdd(1, ordering: .relaxed) }

    /// Rates are in bytes per period.
    func noteJournaled(rate: Int) { highestRate.max(rate, ordering: .relaxed) }

    func takeLeave(rate: Int, backlog: Int) -> Bool {
        guard shift.load(ordering: .relaxed) < 0, backlog >= smallBytes,
            rate >= lastHighestRate.load(ordering: .relaxed) / 2
        else { return false }
        return changeShift { $0 < 0 ? min(0, $0 + rate) : nil }
    }

    func takeReturn(rate: Int) -> Bool {
        let needed: Int = isProbe.load(ordering: .relaxed) ? 1 : max(1, rate)
        return shift.load(ordering: .relaxed) == .max
            || changeShift { $0 >= needed ? max(0, $0 - rate) : nil }
    }

    private func changeShift(_ change: (Int) -> Int?) -> Bool {
        let old: Int = shift.load(ordering: .relaxed)
        guard let new = change(old) else { return false }
        // After a race, the partition tries again with its next append or fsync.
        return shift.compareExchange(expected: old, desired: new, ordering: .relaxed).exchanged
    }
}
