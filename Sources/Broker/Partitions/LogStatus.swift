package import CommitLog
package import Vocabulary

/// The state of a log that maintenance and metrics need.
package struct LogStatus: Sendable {
    package let marks: LogMarks
    package let sizeBytes: Int64
    package let segments: Int
    /// Those in memory.
    package let producerCount: Int
    package let isClosed: Bool
    /// It has records after its recovery point, or may become idle or be closed.
    package let needsCheckpoint: Bool
    package let isUnsynced: Bool
    package let isUncommitted: Bool
    package let nextRetention: Timestamp?
    package let nextFileRemoval: Timestamp?
    /// The last stable offset, if a transaction holds it back.
    package let openTransaction: Offset?

    /// - Parameter isDurable: the journal has whatever the files lack.
    init(_ log: Log, highWatermark: Offset, isDurable: Bool, closesLogs: Bool, now: Timestamp) {
        (isClosed, producerCount) = (false, log.producerCount)
        marks = LogMarks(log, highWatermark: highWatermark)
        (sizeBytes, segments) = (log.sizeBytes, log.segmentCount)
        needsCheckpoint =
            log.recoveryPoint < log.endOffset || !log.isIdle || closesLogs && ClosedLog.canClose(log)
        isUnsynced = !isDurable && log.syncedOffset < log.endOffset
        isUncommitted = highWatermark < log.endOffset
        (nextRetention, nextFileRemoval) = (log.nextRetention(now: now), log.nextFileRemoval)
        let stable = log.reader.lastStableOffset(highWatermark: highWatermark)
        openTransaction = stable < highWatermark ? stable : nil
    }

    init(_ log: ClosedLog, of partition: TopicPartition, highWatermark: Offset, now: Timestamp) {
        marks = log.marks(highWatermark: highWatermark)
        (sizeBytes, segments) = (log.summary.sizeBytes, Int(log.summary.segmentCount))
        (isClosed, needsCheckpoint, isUnsynced, producerCount) = (true, false, false, 0)
        isUncommitted = highWatermark < log.summary.endOffset
        (nextRetention, nextFileRemoval, openTransaction) = (
            log.nextRetention(of: partition, now: now), nil, nil
        )
    }
}
