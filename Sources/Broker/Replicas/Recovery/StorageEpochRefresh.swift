import Vocabulary

/// Decides when the storage epoch file is written again.
///
/// A backup that is copied over the live files keeps their inodes. It is recognized only if the epoch file has been
/// replaced since. That costs two fsyncs, so it is done only while some replica lags and witnesses are scarce.
struct StorageEpochRefresh {
    private static let intervalMs: Int64 = 1000

    private var next = Instant(nanoseconds: 0)

    mutating func isDue(at now: Instant, isNeeded: @autoclosure () -> Bool) -> Bool {
        guard now >= next, isNeeded() else { return false }
        next = now.adding(milliseconds: Self.intervalMs)
        return true
    }
}
