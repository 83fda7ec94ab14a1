package import CommitLog
package import Vocabulary

/// The state of a log that maintenance and metrics need.
package struct LogStatus: Sendable {
    package let marks: LogMarks
    package let sizeBytes: Int64
    package let segments: Int
    /// It has records after its recovery point, or may become idle.
    package let needsCheckpoint: Bool
    package let isUnsynced: Bool
    package let isUncommitted: Bool
    package let nextRetention: Timestamp?
    package let nextFileRemoval: Timestamp?
    /// The last stable offset, if a transaction holds it back.
    package let openTransaction: Offset?

    /// - Parameter isDurable: the journal has whatever the files lack.
    init(_ log: Log, highWatermark: Offset, isDurable: Bool, now: Timestamp) {
        marks = LogMarks(log, highWatermark: highWatermark)
        (sizeBytes, segments) = (log.sizeBytes, log.segmentCount)
        needsCheckpoint = log.recoveryPoint < log.endOffset || !log.isIdle
        isUnsynced = !isDurable && log.syncedOffset < log.endOffset
        isUncommitted = highWatermark < log.endOffset
        (nextRetention, nextFileRemoval) = (log.nextRetention(now: now), log.nextFileRemoval)
        let stable = log.reader.lastStableOffset(highWatermark: highWatermark)
        openTransaction = stable < highWatermark ? stable : nil
    }
}
