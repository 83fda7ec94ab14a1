package import CommitLog
package import Journal
package import Ports
package import Vocabulary

/// A loop of a broker: data loops are 0, 1, 2...; the control loop runs the controller and the maintenance; the quorum
/// loop the replicated log and whoever speaks with it.
@usableFromInline
package struct LoopID: Hashable, Sendable {
    @usableFromInline package let index: Int
    @inlinable package init(_ index: Int) { self.index = index }
    @inlinable package static func == (left: Self, right: Self) -> Bool { left.index == right.index }
    @inlinable package static var control: LoopID { LoopID(-1) }
    @inlinable package static var quorum: LoopID { LoopID(-2) }
    /// Loops are kept as bits of one word where a partition notes who waits.
    package static let countMax = 64
    @inlinable package var bit: LoopMask { 1 << UInt64(index & 63) }
}

/// A set of loops, with the `bit` of each.
@usableFromInline
package typealias LoopMask = UInt64

/// Makes targets durable, off the loop; the answer is a `SyncOutcome` to `loop`. A target that is gone meanwhile (its topic was
/// deleted) counts as done.
package final class SyncRequest: Sendable {
    package let disk: any Disk
    /// To be written before.
    package let write: DurableWrite?
    private let otherTargets: [SyncTarget]
    package let owner: SyncOwner
    package let loop: LoopID

    package var targets: [SyncTarget] { write.map { [.file($0.file)] } ?? otherTargets }

    package init(disk: any Disk, targets: [SyncTarget], owner: SyncOwner, loop: LoopID) {
        self.disk = disk
        write = nil
        otherTargets = targets
        self.owner = owner
        self.loop = loop
    }

    package init(disk: any Disk, write: DurableWrite, owner: SyncOwner, loop: LoopID) {
        self.disk = disk
        self.write = write
        otherTargets = []
        self.owner = owner
        self.loop = loop
    }
}

extension SyncRequest {
    /// To be called in the thread that synced the targets of all these, before the outcome is told.
    package static func targetsSynced(_ requests: [SyncRequest]) -> DiskError? {
        do throws(DiskError) {
            try LogSync.targetsSynced(requests.compactMap { if case .partition(_, let sync) = $0.owner { sync } else { nil } })
            return nil
        } catch {
            return error
        }
    }
}

package struct FileRange: Sendable {
    package let disk: any Disk
    package let file: FileID
    package let position: Int64
    package let count: Int

    package init(disk: any Disk, file: FileID, position: Int64, count: Int) {
        (self.disk, self.file, self.position, self.count) = (disk, file, position, count)
    }
}

package enum SyncOwner: Sendable {
    indirect case partition(Partition, LogSync)
    /// What the disk's journal had to write.
    case journal(BrokerDisk, Journal.Ticket)
    case journalGrowth(BrokerDisk, DurableWrite)
    indirect case metadataLog(LogSync)
    /// A piece of a snapshot in the making, by the snapshot's end.
    case snapshot(end: Offset)
}

extension SyncOwner {
    package func begins() {
        switch self {
        case .journal(let disk, _):
            disk.writeBudget.commitBegan()
            disk.fsyncs.began()
        case .partition(let partition, let sync):
            if partition.disk.isMeasuredByFileSyncs { partition.disk.writeBudget.commitBegan() }
            if sync.delaysCommits { partition.disk.fsyncs.began() }
        case .journalGrowth, .metadataLog, .snapshot: break
        }
    }

    /// - Parameter inPool: whether the sync pool did the work, and not io_uring.
    package func took(_ nanoseconds: Int64, inPool: Bool = false) {
        switch self {
        case .journal(let disk, _):
            disk.writeBudget.commitEnded(after: nanoseconds)
            disk.fsyncs.ended(afterMs: nanoseconds / 1_000_000)
            disk.journalSyncs.record(nanoseconds: nanoseconds, inPool: inPool)
        case .partition(let partition, let sync):
            if partition.disk.isMeasuredByFileSyncs { partition.disk.writeBudget.commitEnded(after: nanoseconds) }
            if sync.delaysCommits { partition.disk.fsyncs.ended(afterMs: nanoseconds / 1_000_000) }
        case .journalGrowth, .metadataLog, .snapshot: break
        }
    }
}

extension BrokerDisk {
    /// With a journal, files are fsynced in bulk, which says little about the disk's latency.
    fileprivate var isMeasuredByFileSyncs: Bool { journal?.isAbandoned ?? true }
}

package struct SyncOutcome: Sendable {
    package let owner: SyncOwner
    /// The disk is offline from now on; it is never tried again.
    package let error: DiskError?

    package init(owner: SyncOwner, error: DiskError?) {
        self.owner = owner
        if case .journalGrowth = owner {
            self.error = error
            return
        }
        // For want of room too (blocks are given at write-back): what was written may be gone, unlike after a refused
        // write, and room that comes back does not bring it back.
        self.error = error.map {
            $0.reason == .noSpace
                ? DiskError(.offline, $0.operation, $0.path, detail: "the disk ran out of space during write-back") : $0
        }
    }
}
