import BrokerRuntime
import CommitLog
import Metadata
import Partitions
import Ports
import Records
import RemoteLog
import Vocabulary

/// Downloads the records that a replica has only in the bucket, and puts them in front of its log, which stays in use.
/// Runs in the work pool.
final class LogBackfill {
    private static let stepBytes: Int = 1 << 20
    private static let clockSkewMaxMs: Int64 = 60_000

    let partition: Partition
    /// Whether it has found records to download.
    private(set) var isNeeded: Bool = false
    private let floor: Offset
    private let freeBytesMin: Int64
    private let now: Timestamp
    private var target: (start: Offset, end: Offset, config: LogConfig)?
    private var prefix: LogPrefix?

    init(_ partition: Partition, from floor: Offset, freeBytesMin: Int64, now: Timestamp) {
        (self.partition, self.floor, self.freeBytesMin, self.now) = (partition, floor, freeBytesMin, now)
    }

    /// The end of the downloaded records.
    var position: Offset { prefix?.endOffset ?? 0 }

    /// Continues where the last call has stopped, unless that has failed on the disk.
    /// - Returns: the loops to wake.
    func run(_ objects: RemoteObjects) throws(RemoteError) -> UInt64 {
        do { return try step(objects) } catch {
            if case .local = error { discard() }
            throw error
        }
    }

    func discard() {
        prefix.take()?.discard()
        target = nil
    }

    private func step(_ objects: RemoteObjects) throws(RemoteError) -> UInt64 {
        guard let remote = partition.tier.log, let manifest = remote.manifest else { throw .local(.stale) }
        let index = RemoteIndex(partition.key, manifest, objects)
        if target == nil { target = try findTarget(manifest, index) }
        guard let (wanted, end, config) = target else { return 0 }
        let (start, epochs) = try (max(wanted, remote.start), index.epochs())
        guard start < end else {
            discard()
            return try extendLog(to: start, epochs) { log throws(LogError) in try log.lowerStart(to: start) }
        }
        let from = prefix?.endOffset ?? start
        // Retention has overtaken the download.
        guard from >= remote.start else { throw .local(.stale) }
        // A diverged replica fails before it has downloaded anything.
        do throws(Partition.Failure) {
            if prefix == nil { try partition.tier.verifyHiddenBatches(from: start, expected: epochs) }
        } catch { throw Self.error(error) }
        if from < end {
            let batches = try RemoteReader(index, bound: min(end, manifest.end)).batches(
                from: from, maxBytes: Self.stepBytes
            ).bytes
            let first = try? BatchHeader(batches.span.bytes)
            guard first != nil || end <= manifest.end else {
                throw .store(
                    ObjectError(.notFound, "offset \(from) is neither in the local log nor in the manifest"))
            }
            do throws(DiskError) {
                if prefix == nil {
                    prefix = try LogPrefix(
                        of: partition.id, partition.topicID, config: config, on: partition.disk.disk,
                        start: min(from, Offset(first?.baseOffset ?? .max)), now: now)
                }
            } catch { throw .local(.disk(error)) }
            try RemoteError.wrapping { () throws(LogError) in
                // A topic that was once compacted has offsets without batches.
                try first == nil ? prefix?.skip(to: end, now: now) : prefix?.append(batches, now: now)
            }
            objects.unpinAll()
            throw .pending
        }
        let aborted = try index.aborted(in: end..<end + 1).filter { $0.firstOffset < end }
        try RemoteError.wrapping { () throws(LogError) in try prefix?.sync() }
        defer { discard() }
        return try extendLog(to: start, epochs) { log throws(LogError) in
            try prefix?.prepend(to: log, start: start, aborted: aborted, now: now)
        }
    }

    /// Nil if the local retention would delete all that the replica lacks.
    private func findTarget(_ manifest: RemoteLogState.Manifest, _ index: RemoteIndex) throws(RemoteError)
        -> (start: Offset, end: Offset, config: LogConfig)?
    {
        let (end, config): (Offset, LogConfig)
        do { (end, config) = try partition.tier.firstSegment() } catch { throw Self.error(error) }
        let (total, held) = (manifest.byteCount + partition.tier.lagBytes, partition.reader?.byteCount ?? 0)
        var (start, bytes, reserve) = (floor, total - held, freeBytesMin)
        if config.tiering?.downloads != true, !config.cleanupCompact {
            let (local, evicts) = (config.local, config.evictsUploadedRecords)
            let oldest = local.retentionMs < 0 ? .min : now.milliseconds - local.retentionMs
            let limit = local.retentionBytes < 0 ? .max : local.retentionBytes
            guard manifest.newestTime >= oldest, held < limit else { return nil }
            // A local retention does not wait for timestamps in the future.
            let newest = evicts && local.retentionMs >= 0 ? now.milliseconds + Self.clockSkewMaxMs : .max
            let first = try index.firstRetained(times: oldest...newest, excess: total - limit)
            (start, bytes) = (max(floor, first.start), bytes - first.bytesBefore)
            // The first segment has them, before the log's start.
            if start >= end {
                isNeeded = start < partition.reader?.startOffset ?? start
                return isNeeded ? (start, end, config) : nil
            }
            // Local segments end at other offsets, so a part of the first may have been evicted.
            guard !evicts || first.end <= end else { return nil }
            // An automatic download must leave space for the producers.
            reserve = max(reserve, ((try? partition.disk.disk.space().total) ?? 0) / 10)
        }
        isNeeded = true
        guard partition.disk.available - bytes > reserve else {
            throw .local(.unfitting("\(partition.disk.disk.name) lacks the space for \(bytes) bytes"))
        }
        return (start, end, config)
    }

    private func extendLog(
        to start: Offset, _ epochs: [(epoch: LeaderEpoch, start: Offset)],
        _ body: (Log) throws(LogError) -> Void
    ) throws(RemoteError) -> UInt64 {
        do {
            return try partition.tier.extendBackwards { log throws(LogError) in
                try log.verifyHiddenBatches(from: start, expected: epochs)
                try body(log)
            }
        } catch { throw Self.error(error) }
    }

    private static func error(_ failure: Partition.Failure) -> RemoteError {
        .local(failure.diskError.map(LogError.disk) ?? .unfitting(failure.message))
    }
}
