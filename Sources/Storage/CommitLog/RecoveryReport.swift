package import Vocabulary

/// What the checkpoint files know about a log when it is opened.
package struct RecoveryStart: Equatable, Sendable {
    /// All below was synced, with its index entries. Nil: unknown, everything is scanned.
    package var recoveryPoint: Offset?
    package var logStartOffset: Offset?
    /// The journal, which completed the log's files, says that everything below was there for good.
    package var durableOffset: Offset?
    /// The directory was shut down cleanly: `recoveryPoint` is the log's end.
    package var clean: Bool
    /// There is no other replica to repair from: open with what is left and warn, instead of throwing `corrupted`.
    package var acceptsMissingSegments = false
    /// What the bucket has. A gap in a segment within these offsets is not accepted, because it would hide or replace that copy.
    package var uploaded: Range<Offset> = 0..<0
    /// Consumers can read the bucket up to here. Nil for a compacted log, whose next upload replaces that copy.
    package var readableUploadEnd: Offset?
    /// A compacted log that ends before this offset is downloaded again when it is elected.
    package var backupEnd: Offset = 0
    /// The topic has `write.caching`, or had it at the crash.
    package var cachesWrites = false
    /// The process was killed, so the cached writes are there unless their write-back has failed.
    package var keptPageCache: Bool = false
    /// The journal's replay may have extended a shortened segment, and left zeros below the recovery point.
    var mayHaveHole: Bool = false
    /// A release that recorded no removals may have compacted the log, even if its policy is now `delete`.
    package var mayPredateRemovalHistory = false
    /// Other brokers already rely on `logStartOffset` and `recoveryPoint` being the log's start and end.
    var requiresExactRange = false

    package init(recoveryPoint: Offset? = nil, logStartOffset: Offset? = nil, durableOffset: Offset? = nil, clean: Bool = false) {
        self.recoveryPoint = recoveryPoint
        self.logStartOffset = logStartOffset
        self.durableOffset = durableOffset
        self.clean = clean
    }
}

/// What opening a log found and did.
package struct RecoveryReport: Equatable, Sendable {
    /// No batch was looked at but the last ones.
    package var wasClean = false
    package var batchesScanned = 0
    package var bytesScanned: Int64 = 0
    /// Bytes at the end that never became whole batches.
    package var truncatedBytes: Int64 = 0
    /// More was truncated than the append that a kill has interrupted.
    package var mayHaveLostWrites: Bool = false
    /// Valid batches that followed missing bytes, and were truncated with them.
    package var droppedBatches = 0
    /// Covers the lost records that later segments follow.
    package var gap: Range<Offset>?
    package var rebuiltIndexes = 0
    package var ignoredSnapshots = 0
    package var removedFiles: [String] = []
    /// Sentences for the operator's log.
    package var warnings: [String] = []

    package init() {}
}
