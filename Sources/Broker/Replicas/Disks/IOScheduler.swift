import BrokerRuntime
import Configuration
import CoreProperties
import Journal
package import Metadata
import Partitions
import Ports
import Vocabulary

/// Spreads the writeback, periodic checkpoints and deletions of one log directory over time, while it is being
/// written. Each kind has a window within which it is done, however slow the journal is.
package final class IOScheduler {
    /// Ends before the kernel's own writeback, which `vm.dirty_expire_centisecs` starts after 30 s by default.
    private static let writebackWindowMs: Int64 = 20_000
    private static let writebacksPerSecondMax: Double = 50
    /// A segment, two indexes, a snapshot and their directory.
    private static let writesPerCheckpoint: Double = 5
    private static let reclaimWindowMs: Int64 = 60_000
    private static let reclaimBytesPerSecond: Double = Double(100 << 20)
    /// Lets other work have the thread in between.
    private static let idleReclaimBytes: Int = 256 << 20

    private let loop: ControlEnvironment
    private let disks: DiskMonitor
    private let directory: Int
    private let disk: BrokerDisk
    private let device: DeviceMonitor
    private var writeback: WritebackQueue = WritebackQueue()
    private var writebackPace: BacklogPace = BacklogPace()
    private var checkpoints: [Partition] = []
    private var checkpointPace: BacklogPace = BacklogPace()
    private var reclaimPace: BacklogPace = BacklogPace()
    /// Until then, the directory counts as being written even if its journal is idle.
    private var cachedWritesExpiry: Instant = Instant(nanoseconds: .min)
    private var isCheckpointing: Bool = false
    private var isReclaiming: Bool = false
    private var isSliceScheduled: Bool = false

    package init(directory: Int, loop: ControlEnvironment, disks: DiskMonitor) {
        (self.directory, self.loop, self.disks) = (directory, loop, disks)
        disk = loop.directories[directory].disk
        device = DeviceMonitor(disk, loop: loop)
    }

    /// Cached writes too wait for a busy disk, whenever the file system reads its metadata.
    private var isPacing: Bool {
        disk.standing != .offline
            && (disk.writeBudget.hasCommits(at: loop.now) || loop.now < cachedWritesExpiry)
    }

    /// Well before the space of deleted files could make the difference to a producer.
    private var needsSpace: Bool {
        let lowBytes = max(loop.broker.config.diskMinFreeBytes, loop.broker.config.diskThrottleFreeBytes)
        return disk.standing != .open || disk.available / 2 - disk.disk.reclaimableBytes < lowBytes
    }

    package func tick(changed: [TopicIDPartition]) {
        device.tick()
        let partitions = changed.compactMap(loop.schedule.partition)
        if partitions.contains(where: { !$0.isDurable }) {
            cachedWritesExpiry = loop.now.adding(milliseconds: WritebackQueue.idleAfterMs)
        }
        let isPacing: Bool = isPacing
        disk.disk.deferReclaiming(isPacing && !needsSpace)
        if isPacing { for partition in partitions { writeback.add(partition) } }
        writeback.survey(at: loop.now)
        if !isSliceScheduled { runSlice() }
    }

    /// Takes over the order's checkpoints, unless they are better done together.
    package func takeCheckpoints(from order: inout MaintenanceRound.Order) {
        guard isPacing else { return }
        let due = order.chores.filter { $0.duties == .checkpoint }.map(\.partition)
        guard checkpoints.count + due.count <= JournalSettling.syncsSinglyMax else { return }
        order.chores.removeAll { $0.duties == .checkpoint }
        checkpoints += due
        scheduleSlice()
    }

    private func scheduleSlice() {
        guard !isSliceScheduled,
            writeback.dueCount > 0 || !checkpoints.isEmpty || disk.disk.reclaimableBytes > 0
        else { return }
        isSliceScheduled = true
        loop.timers.schedule(loop.now.adding(milliseconds: BacklogPace.sliceMs)) { [unowned self] in
            isSliceScheduled = false
            runSlice()
        }
    }

    private func runSlice() {
        let (isPacing, isPaused): (Bool, Bool) = (isPacing, isPacing && disk.writeBudget.delaysCommits)
        // A tenth of the device's time.
        let spare: Double = isPacing ? 100 / (disk.writeBudget.device.latencyMs ?? 1) : .infinity
        let writesPerSecond: Double = isPaused ? 0 : min(spare, Self.writebacksPerSecondMax)
        let count = writebackPace.take(
            of: writeback.dueCount, perSecond: writesPerSecond, windowMs: Self.writebackWindowMs, at: loop.now
        )
        for range in writeback.take(count, on: disk.disk, at: loop.now) { loop.turn.emit(.writeBack(range)) }
        if !isCheckpointing {
            checkpoint(perSecond: isPacing ? writesPerSecond / Self.writesPerCheckpoint : nil)
        }
        if !isReclaiming { reclaim(perSecond: isPaused ? 0 : Self.reclaimBytesPerSecond) }
        scheduleSlice()
    }

    /// - Parameter perSecond: nil for all at once.
    private func checkpoint(perSecond: Double?) {
        if checkpoints.isEmpty { return }
        let windowMs = min(loop.configs[LogProperties.flushOffsetCheckpointIntervalMs] / 4, 15_000)
        let count =
            perSecond.map {
                checkpointPace.take(of: checkpoints.count, perSecond: $0, windowMs: windowMs, at: loop.now)
            }
            ?? checkpoints.count
        let due = checkpoints.prefix(count).filter { loop.schedule.partition($0.key) === $0 }
        checkpoints.removeFirst(count)
        if checkpoints.isEmpty { checkpointPace = BacklogPace() }
        if due.isEmpty { return }
        let order = MaintenanceRound.Order(
            directory: directory, chores: due.map { ($0, .checkpoint) }, changed: [])
        let round = MaintenanceRound(
            order, nil, lagMaxMs: loop.schedule.lagMaxMs, now: loop.turn.now, history: loop.turn.clockHistory)
        isCheckpointing = true
        loop.work.run(round, in: .maintenance(disk)) { [unowned self] in
            isCheckpointing = false
            for sync in round.syncs { loop.turn.emit(.sync(sync)) }
            for error in round.failures { disks.failed(disk, error) }
        }
    }

    private func reclaim(perSecond: Double) {
        let backlog = Int(disk.disk.reclaimableBytes)
        let paced = reclaimPace.take(
            of: backlog, perSecond: perSecond, windowMs: Self.reclaimWindowMs, at: loop.now)
        let count =
            needsSpace ? backlog : !isPacing ? min(backlog, max(paced, Self.idleReclaimBytes)) : paced
        if count == 0 { return }
        isReclaiming = true
        loop.work.run(in: .maintenance(disk)) { [disk] in
            disk.disk.reclaim(Int64(count))
        } completion: { [unowned self] in
            isReclaiming = false
        }
    }
}
