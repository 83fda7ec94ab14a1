import BrokerRuntime
import CommitLog
import Partitions
import Ports
import Records
import Synchronization
import Vocabulary

/// A replica on its way to another log directory of this broker (KIP-113): copied while it is written to, then the rest once nobody writes.
///
///     blocked                           the destination still holds the directory of an earlier move
///        |
///     copying <-> pausing               for the throttle
///        |  \
///     copied  failed -> returning -> returned    the old log goes on, if the partition had stopped already
///        |
///     finishing -> done                 the partition answers nobody meanwhile
///
/// Of the two logs one is marked as incomplete at any time: a start removes that one. The marks change places while nobody writes.
final class LogMove: Work, @unchecked Sendable {
    enum Phase { case blocked, copying, pausing, copied, finishing, done, failed(Failure), returning, returned }

    struct Failure {
        let error: LogError
        /// It was the old log that could not be read.
        let isOfSource: Bool
    }

    let partition: Partition
    /// Where it goes.
    let index: Int
    let disk: BrokerDisk
    private(set) var phase = Phase.copying
    private(set) var log: Log?
    /// Set by `finish`.
    private(set) var released: Partition.Released?
    /// The old log's disk failed when that was to go on.
    private(set) var returnFailure: DiskError?
    /// The copy is durable and marked complete, so the source may be marked incomplete.
    private(set) var isCopyComplete = false
    /// Bytes copied since the control loop last looked.
    private(set) var byteCount = 0
    /// The copy's end.
    private let reached = Atomic<Int64>(0)
    private let source: LogDirectory
    private let directory: LogDirectory
    private let config: LogConfig
    private let rate: ByteRate
    private var now: Timestamp
    /// Of the old log when the copy began: what was copied may have been cut since.
    /// The highest start offset that the original has had.
    private var sourceStart: Offset = 0
    private var cuts: Int?
    private var unsynced = 0
    /// Held during a step.
    private let isAbandoned = Mutex(false)

    private static let chunk = 1 << 20
    private static let unsyncedMax = 32 << 20
    /// What is left when the partition stops answering.
    private static let restMax = 256 << 10

    init(
        _ partition: Partition, from source: LogDirectory, to index: Int, _ disk: BrokerDisk, _ directory: LogDirectory, _ config: LogConfig,
        rate: ByteRate, now: Timestamp
    ) {
        self.partition = partition
        self.source = source
        self.index = index
        self.disk = disk
        self.directory = directory
        self.config = config
        self.rate = rate
        self.now = now
    }

    /// The end of what has been copied and checked.
    var copiedEnd: Offset { Offset(reached.load(ordering: .relaxed)) }

    /// Offsets that the copy lacks.
    var lag: Int64 { max(0, partition.logEnd.value - reached.load(ordering: .relaxed)) }

    /// What is there of the copy is somebody else's from here on. Waits for a step that is under way.
    func abandon() { isAbandoned.withLock { $0 = true } }

    /// Nobody writes to the partition any more.
    func finish(_ released: Partition.Released, now: Timestamp) {
        (self.released, self.now) = (released, now)
        phase = .finishing
    }

    /// The throttle lets it go on.
    func goOn() {
        byteCount = 0
        phase = .copying
    }

    /// The old log is to go on.
    func giveBack() { (phase, returnFailure) = (.returning, nil) }

    func step() -> Bool {
        isAbandoned.withLock { isAbandoned in
            if isAbandoned { return false }
            if case .returning = phase {
                returnLog()
                return false
            }
            do throws(LogError) {
                return try copyMore()
            } catch {
                if case .failed = phase {} else { phase = .failed(Failure(error: error, isOfSource: false)) }
                return false
            }
        }
    }

    /// Waits for the disk: syncs that were under way when it was released have told nobody.
    func returnLog() {
        if let log = released?.log {
            do throws(DiskError) {
                try log.finishSyncs()
                // No checkpoint: indexes and snapshots need space, which the source may lack.
                if try log.beginSync() != nil { try log.finishSyncs() }
                if isCopyComplete { try source.markComplete(partition.id) }
            } catch {
                returnFailure = error
            }
        }
        phase = .returned
    }

    /// - Returns: whether there is more to do at once.
    private func copyMore() throws(LogError) -> Bool {
        guard let reader = released?.log.reader ?? partition.reader else { throw .stale }
        if log == nil, directory.isIncomplete(partition.id) {
            phase = .blocked
            return false
        }
        if cuts == nil { cuts = reader.cutCount }
        sourceStart = max(sourceStart, reader.startOffset)
        let bytes = try next(reader)
        guard reader.cutCount == cuts else { throw .stale }
        if log == nil { log = try begin(bytes, reader) }
        guard let log else { return false }
        // A download from the bucket has put records in front of the copy.
        guard reader.startOffset >= sourceStart else { throw .stale }
        if !bytes.isEmpty { try append(bytes, of: reader, to: log) }
        reached.store(log.endOffset.value, ordering: .relaxed)
        byteCount += bytes.count
        unsynced += bytes.count
        do throws(DiskError) {
            if unsynced >= Self.unsyncedMax { try sync(log) }
            if released != nil { return try finish(log, reader) }
            if reader.byteCount(from: log.endOffset, bound: reader.endOffset) < Self.restMax {
                // So that little is left to be synced then; meanwhile more may have come.
                if unsynced > Self.restMax {
                    try sync(log)
                    return true
                }
                phase = .copied
                return false
            }
        } catch {
            throw .disk(error)
        }
        if rate.isLimited { phase = .pausing }
        return !rate.isLimited
    }

    private func append(_ bytes: [UInt8], of source: LogReader, to log: Log) throws(LogError) {
        let (from, end, epoch, times) = (log.endOffset, source.endOffset, source.history.latestEpoch, source.appendTimes)
        guard source.cutCount == cuts else { throw .stale }
        let batches = bytes.withUnsafeBytes(repairingEmptyBatches) ?? bytes
        let startsInsideBatch = log.sizeBytes == 0 && (try? BatchHeader(bytes.span.bytes).baseOffset) ?? .max < from.value
        let appended =
            try startsInsideBatch
            ? log.restart(at: from, with: batches, epochMax: epoch, times: times, now: now)
            : log.appendAsFollower(batches, epochMax: epoch, times: times, now: now)
        guard appended.byteCount == batches.count, appended.end <= end else { throw .unfitting("a batch at or after offset \(from) is corrupt") }
    }

    private func next(_ reader: LogReader) throws(LogError) -> [UInt8] {
        do throws(LogError) {
            // Otherwise the control loop would open an empty log, when it releases it.
            if reader.isClosed { try partition.openLog() }
            let from = log?.endOffset ?? reader.startOffset
            let bytes = try reader.batches(from: from, maxBytes: Self.chunk)
            // Truncation has left the log ending in a gap. The move starts again, and succeeds once the log has grown.
            if bytes.isEmpty, released != nil, from < reader.endOffset { throw .stale }
            return bytes
        } catch .offsetOutOfRange {
            // Retention was faster.
            try log?.truncateFully(startAt: reader.startOffset, now: now)
            return []
        } catch {
            phase = .failed(Failure(error: error, isOfSource: true))
            throw error
        }
    }

    private func sync(_ log: Log) throws(DiskError) {
        try log.makeDurable()
        unsynced = 0
    }

    private func finish(_ log: Log, _ reader: LogReader) throws(DiskError) -> Bool {
        if log.endOffset < reader.endOffset { return true }
        _ = try? log.deleteRecords(before: reader.startOffset, now: now)
        if let original = released?.log {
            try log.takeRemovals(of: original)
            try log.takeProducers(of: original)
            try log.takeProgress(of: original, now: now)
        }
        try sync(log)
        let marks = LogMarks(recoveryPoint: log.recoveryPoint, highWatermark: 0)
        try directory.checkpoints.note([(partition.id, partition.topicID, marks)], seenAfter: .max)
        try directory.checkpoints.willDelete(partition.id, partition.topicID, below: log.startOffset)
        try directory.markComplete(partition.id)
        isCopyComplete = true
        do throws(DiskError) { try source.markIncomplete(partition.id) } catch {
            phase = .failed(Failure(error: .disk(error), isOfSource: true))
            throw error
        }
        phase = .done
        return false
    }

    private func begin(_ bytes: [UInt8], _ reader: LogReader) throws(LogError) -> Log {
        let first = bytes.isEmpty ? reader.startOffset : Offset(bytes[0..<8].reduce(Int64(0)) { $0 << 8 | Int64($1) })
        let log = try Log.create(
            disk: directory.disk, checkpoints: directory.checkpoints, topicPartition: partition.id, topicID: partition.topicID,
            config: config, startOffset: min(first, reader.startOffset), now: now)
        do throws(DiskError) { try directory.markIncomplete(partition.id) } catch { throw .disk(error) }
        return log
    }
}
