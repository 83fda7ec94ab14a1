import CommitLog
import Vocabulary

/// What the upkeep saw of a log when it last looked.
struct LogSight: Sendable {
    let marks: LogMarks
    let sizeBytes: Int64
    let segments: Int
    /// Recovery would read what a checkpoint spares it.
    let isBehind: Bool
    let isUnsynced: Bool
    /// When time alone gives retention something to do; nil: never.
    let nextRetention: Timestamp?
    let nextFileRemoval: Timestamp?
    let isUncommitted: Bool
    /// Where an open transaction holds back who reads committed records.
    let openTransaction: Offset?

    /// - Parameter isDurable: the journal has what the files lack.
    init(_ log: Log, highWatermark: Offset, isDurable: Bool, now: Timestamp) {
        marks = LogMarks(log, highWatermark: highWatermark)
        sizeBytes = log.sizeBytes
        segments = log.segmentCount
        isBehind = log.recoveryPoint < log.endOffset
        isUnsynced = !isDurable && log.syncedOffset < log.endOffset
        nextRetention = log.nextRetention(now: now)
        nextFileRemoval = log.nextFileRemoval
        isUncommitted = highWatermark < log.endOffset
        let stable = log.reader.lastStableOffset(highWatermark: highWatermark)
        openTransaction = stable < highWatermark ? stable : nil
    }
}
