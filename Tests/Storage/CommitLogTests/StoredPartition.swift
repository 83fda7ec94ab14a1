import Journal
import Ports
import Records
import SimulatedDisk
import Vocabulary

@testable import CommitLog

/// One partition in a log directory, started, checkpointed and stopped as a broker does it.
struct StoredPartition {
    static let identity = DirectoryIdentity(clusterID: "c", nodeID: 1, directoryID: UUID128(high: 1, low: 2))

    let home: LogDirectory
    let log: Log
    let report: RecoveryReport

    init(_ disk: SimulatedDisk, compacts: Bool = false, isOnlyReplica: Bool = false, backupEnd: Offset = 0)
        throws
    {
        var config = LogConfig()
        (config.segmentBytes, config.indexIntervalBytes, config.reserveStepBytes) = (400, 100, 0)
        (config.cleanupCompact, config.minCleanableDirtyRatio) = (compacts, 0)
        home = try LogDirectory.open(disk, identity: Self.identity)
        _ = try home.beginJournal(on: disk, id: .zero, settings: nil)
        home.checkpoints.keep(only: [(partition, topicID)])
        try home.checkpoints.begin()
        var start = home.recoveryStart(of: partition, topicID)
        start.acceptsMissingSegments = isOnlyReplica
        (start.uploaded, start.backupEnd) = (0..<backupEnd, backupEnd)
        try disk.createDirectory(directory)
        (log, report) = try Log.open(
            disk: disk, checkpoints: home.checkpoints, topicPartition: partition, topicID: topicID,
            config: config, start: start, now: 0)
    }

    /// Batches of one record, four to a segment. Compaction keeps every third.
    func append(_ count: Int) throws {
        for _ in 0..<count {
            let offset = log.endOffset.value
            var builder = BatchBuilder()
            builder.append(
                timestamp: offset, key: [offset % 3 == 0 ? UInt8(offset % 255) : 255],
                value: Array(repeating: 1, count: 25))
            _ = try log.appendAsFollower(builder.finish(baseOffset: offset), now: 0)
        }
    }

    func abortTransaction() throws {
        let marker = TransactionMarker(isCommit: false, coordinatorEpoch: 0)
        for var bytes in [
            TransactionLogTests.records(5), marker.batch(producerID: 5, producerEpoch: 0, now: 0),
        ] {
            bytes.withUnsafeMutableBytes { $0.storeBytes(of: log.endOffset.value.bigEndian, as: Int64.self) }
            _ = try log.appendAsFollower(bytes, now: 0)
        }
    }

    func checkpoint() throws {
        try log.makeDurable()
        let marks = LogMarks(log, highWatermark: log.endOffset)
        try home.checkpoints.note([(partition, topicID, marks)], seenAfter: home.checkpoints.cuts)
    }

    func compact() throws {
        try checkpoint()
        let need = try log.compactionNeed(now: 0, highWatermark: log.endOffset, settled: log.recoveryPoint)
        guard case .plan(let plan) = need else { return }
        var compaction = LogCompaction(plan, log.reader, bytesMax: 1 << 14, now: 0)
        while try compaction.step({ body throws(LogError) in try body(log) }) {}
    }

    func stop() throws {
        try log.close()
        try home.checkpoints.close([(partition, topicID, LogMarks(log, highWatermark: log.endOffset))])
        try home.markClean()
    }
}
