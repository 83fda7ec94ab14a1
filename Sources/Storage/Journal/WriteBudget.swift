package import Ports
import Synchronization
package import Vocabulary

/// What may use a log directory's device, and when. One thread updates it, and any may draw on it.
///
/// Invariant: no kind of writer can queue more than the device writes in a second or two. A producer that waits for its
/// fsync has `pipelineBytes`, the others have `shareBytes` while the directory `isFull`, and the rest draws on a `BackgroundPace`.
///
/// The fields are read one by one. A mix of two plans can only make a partition choose the dearer way for a moment.
package final class WriteBudget: Sendable {
    private struct State {
        var device: DeviceEstimate = DeviceEstimate()
        var rounds: RoundPace = RoundPace()
        var lastCommitAt: Instant?
    }

    /// Until the device has shown more.
    private let bytesPerSecondMin: Double

    private let state: Mutex<State> = Mutex(State())
    private let background: Mutex<BackgroundPace> = Mutex(BackgroundPace())
    private let commits: Mutex<CommitTimes> = Mutex(CommitTimes())
    /// The bytes of the partitions that have an fsync in flight, and those that an fsync has covered.
    private let syncing: Atomic<Int> = Atomic(0)
    private let synced: Atomic<Int> = Atomic(0)
    private let window: Atomic<Int>
    private let cachedWindow: Atomic<Int>
    private let currentPeriod: Atomic<Int> = Atomic(0)
    private let large: Atomic<Int> = Atomic(WritePlan.cpuBytes)
    private let returning: Atomic<Int> = Atomic(WritePlan.cpuBytes / 3)
    private let small: Atomic<Int> = Atomic(0)
    private let shift: Atomic<Int> = Atomic(.max)
    private let round: Atomic<Int64> = Atomic(0)
    private let pipeline: Atomic<Int> = Atomic(0)
    private let fsyncs: Atomic<Int> = Atomic(0)
    /// The highest rate of a journaled partition, in this period and in the last.
    private let highestRate: Atomic<Int> = Atomic(0)
    private let lastHighestRate: Atomic<Int> = Atomic(0)

    package init(bytesPerSecondMin: Int = 16_000_000) {
        self.bytesPerSecondMin = Double(bytesPerSecondMin)
        window = Atomic(bytesPerSecondMin)
        cachedWindow = Atomic(2 * bytesPerSecondMin)
    }

    package var commitTimes: CommitTimes { commits.withLock { $0 } }
    package var syncingBytes: Int { syncing.load(ordering: .relaxed) }
    package var syncedBytes: Int64 { Int64(synced.load(ordering: .relaxed)) }
    /// Of one connection.
    package var shareBytes: Int { window.load(ordering: .relaxed) / 8 }
    package var delaysCommits: Bool { background.withLock { $0.delaysCommits } }

    package var device: DeviceEstimate { state.withLock { $0.device } }
    package var largeBytes: Int { large.load(ordering: .relaxed) }
    /// Unless it is zero, a partition that bypasses the journal begins its fsyncs at multiples of this. See `RoundPace`.
    package var roundMs: Int64 { round.load(ordering: .relaxed) }
    /// Unless it is zero, the unacknowledged bytes of one connection. More would only delay every other producer.
    package var pipelineBytes: Int { pipeline.load(ordering: .relaxed) }
    var returnBytes: Int { returning.load(ordering: .relaxed) }
    var smallBytes: Int { small.load(ordering: .relaxed) }
    var period: Int { currentPeriod.load(ordering: .relaxed) }

    /// Whether a write that does not wait for its fsync is limited to its connection's share.
    /// - Parameter isCached: its topic has `write.caching`, whose fsyncs are large and rare.
    package func isFull(journalBytes: Int, isCached: Bool) -> Bool {
        syncingBytes + journalBytes
            > (isCached ? cachedWindow.load(ordering: .relaxed) : window.load(ordering: .relaxed))
    }

    /// Without recent commits, background work has nothing to yield to.
    package func hasCommits(at now: Instant) -> Bool {
        commitTimes.shortestMs != nil
            || state.withLock { $0.lastCommitAt }.map { now.milliseconds(since: $0) < 1000 } == true
    }

    package func commitBegan() { commits.withLock { $0.began() } }

    package func commitEnded(after nanoseconds: Int64) {
        commits.withLock { $0.ended(afterMs: Double(nanoseconds) / 1e6) }
    }

    package func changeSyncing(by byteCount: Int) {
        let total: Int = syncing.add(byteCount, ordering: .relaxed).newValue
        invariant(total >= 0, "\(total) bytes await an fsync")
    }

    package func didSync(_ byteCount: Int) { synced.wrappingAdd(byteCount, ordering: .relaxed) }

    /// Begins a period. Call it every `WritePlan.periodMs` while the device is busy.
    /// - Parameters:
    ///   - counters: nil if the kernel has none. The broker's own writes then stand in, with `journalBytes` so far.
    ///   - smallBytesMin: see `WritePlan`. Nil only measures the device, for a journal on another one.
    package func update(
        _ counters: DeviceCounters?, journalBytes: Int64 = 0, at now: Instant, smallBytesMin: Int?
    ) {
        let fsyncsPerSecond =
            Double(fsyncs.exchange(0, ordering: .relaxed)) * 1000 / Double(WritePlan.periodMs)
        let times: CommitTimes = commits.withLock { times in
            defer { times.shortestMs = nil }
            return times
        }
        let own = DeviceCounters(
            bytes: journalBytes + syncedBytes, operations: times.count,
            writes: times.count,
            writeMs: Int64(times.totalMs))
        let smallBytesMin: Int? = counters == nil ? nil : smallBytesMin
        let (device, roundMs) = state.withLock { state in
            state.device.add(counters ?? own, times, at: now, roundMs: state.rounds.roundMs)
            if state.device.commitMs != nil { state.lastCommitAt = now }
            if smallBytesMin != nil { state.rounds.update(state.device, fsyncsPerSecond: fsyncsPerSecond) }
            return (state.device, state.rounds.roundMs)
        }
        round.store(Int64(roundMs.rounded()), ordering: .relaxed)
        // Once writes queue, every other commit waits behind all that is admitted.
        let second: Double = max(device.limits.bytes, bytesPerSecondMin)
        let admitted = Int(device.knowsLimits ? second / 10 : second)
        window.store(admitted, ordering: .relaxed)
        cachedWindow.store(Int(2 * second), ordering: .relaxed)
        pipeline.store(device.isSlow ? admitted : 0, ordering: .relaxed)
        let isHeldBack: Bool = background.withLock {
            $0.update(device, at: now)
            return $0.isHeldBack
        }
        guard let smallBytesMin else { return }
        let plan = WritePlan(device, hasRounds: roundMs > 0, smallBytesMin: smallBytesMin)
        large.store(plan.largeBytes, ordering: .relaxed)
        returning.store(plan.returnBytes, ordering: .relaxed)
        small.store(plan.smallBytes, ordering: .relaxed)
        // If both claimed the spare bandwidth, the device would be flooded and drained in turns.
        shift.store(
            isHeldBack && device.knowsLimits ? min(0, plan.shiftBytes) : plan.shiftBytes, ordering: .relaxed)
        lastHighestRate.store(highestRate.exchange(0, ordering: .relaxed), ordering: .relaxed)
        currentPeriod.wrappingAdd(1, ordering: .relaxed)
    }

    /// See `BackgroundPace` for these three.
    package func takeBackground(_ byteCount: Int, at now: Instant) -> BackgroundPace.Pause {
        let pause: BackgroundPace.Pause = background.withLock { $0.take(byteCount, at: now) }
        // The page cache takes a replica's writes even while the device is stalled.
        guard isFull(journalBytes: 0, isCached: true) else { return pause }
        return BackgroundPace.Pause(until: now.adding(milliseconds: WritePlan.periodMs), stepBytes: 0)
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
        shift.load(ordering: .relaxed) == .max || changeShift { $0 >= max(1, rate) ? $0 - rate : nil }
    }

    private func changeShift(_ change: (Int) -> Int?) -> Bool {
        let old: Int = shift.load(ordering: .relaxed)
        guard let new = change(old) else { return false }
        // After a race, the partition tries again with its next append or fsync.
        return shift.compareExchange(expected: old, desired: new, ordering: .relaxed).exchanged
    }
}
