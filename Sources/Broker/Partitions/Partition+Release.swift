package import CommitLog
import Synchronization
import Vocabulary

/// A partition whose log goes to another log directory: another `Partition` takes its place there, and goes on where it left off.
extension Partition {
    /// What one leaves to the next.
    package final class Released: @unchecked Sendable {
        /// Nobody writes to it any more.
        package let log: Log
        /// The loops to wake: who waits here has to ask anew.
        package let wake: UInt64
        package var byteCount: Int64? { standing.reader?.byteCount }
        fileprivate let standing: Standing

        fileprivate init(_ log: Log, _ standing: Standing, wake: UInt64) {
            self.log = log
            self.standing = standing
            self.wake = wake
        }
    }

    /// From here on nobody writes to it, and who wrote is still answered.
    /// - Returns: whether all that was written is committed; a follower's leader will send the rest again.
    package func close() -> Bool {
        standing.withLock { standing in
            standing.isClosing = true
            return standing.role != .leader || standing.highWatermark >= standing.reader?.endOffset ?? 0
        }
    }

    /// True from `close` on, also once another `Partition` has taken over.
    package var isClosedForMove: Bool { standing.withLock { $0.isClosing } }

    package func reopen() { standing.withLock { $0.isClosing = false } }

    /// Another has its log now, and all of it in files.
    package func hasLeft() { standing.withLock { $0.isLeaving = false } }

    /// - Returns: nil when it is offline or its log is closed, or while a write is in progress.
    package func release(_ reason: String) -> Released? {
        defer { noteChange() }
        let released = files.withLockIfAvailable { files -> Released? in
            guard offlineReason == nil, let log = files.log else { return nil }
            files.log = nil
            disk.preallocations.update(self, &files)
            return standing.withLock { standing in
                let before = standing
                standing.isLeaving = true
                return Released(log, before, wake: standing.takeOffline(reason, .notLeaderOrFollower))
            }
        }
        return released ?? nil
    }

    /// - Parameter log: what was released, or a copy of it; all of it is in the files for good.
    package convenience init(taking released: Released, log: sending Log, of old: Partition, on disk: BrokerDisk, writeCaching: Bool) {
        var standing = released.standing
        standing.goOn(with: log.reader)
        self.init(id: old.id, topicID: old.topicID, disk: disk, log: log, standing: standing, writeCaching: writeCaching)
    }
}
