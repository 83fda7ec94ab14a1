import CommitLog
import Ports
import Vocabulary

/// Closes the logs of one directory at shutdown. Many logs share their syncs: a few fsyncs each would take
/// longer than a shutdown may.
struct LogCloser {
    /// Above this many changed logs, one sync of the whole file system is faster.
    private static let syncAllAbove: Int = 64
    /// Leader epochs need a second sync, for their rename.
    private static let roundsMax: Int = 3

    private let logs: [Log]
    private var errors: [LogError?]

    /// Blocks.
    /// - Returns: for each log, the error that kept it from closing cleanly.
    static func close(_ logs: [Log], on disk: any Disk) -> [LogError?] {
        var closer = LogCloser(logs: logs, errors: logs.map { _ in nil })
        if logs.count > syncAllAbove, disk.isSyncAllReliable { closer.syncTogether(on: disk) }
        closer.forEachIntactLog { log throws(LogError) in try log.close() }
        return closer.errors
    }

    /// `Log.close` finishes the syncs that this leaves in flight.
    private mutating func syncTogether(on disk: any Disk) {
        for _ in 0..<Self.roundsMax {
            var changed = 0
            forEachIntactLog { log throws(LogError) in if try log.beginClosingSync() { changed += 1 } }
            guard changed > Self.syncAllAbove else { return }
            do throws(DiskError) {
                try disk.syncAll()
            } catch {
                errors = errors.map { $0 ?? .disk(error) }
            }
            forEachIntactLog { log throws(LogError) in try log.allSyncsCompleted() }
        }
    }

    private mutating func forEachIntactLog(_ body: (Log) throws(LogError) -> Void) {
        for (index, log) in logs.enumerated() where errors[index] == nil {
            do throws(LogError) { try body(log) } catch { errors[index] = error }
        }
    }
}
