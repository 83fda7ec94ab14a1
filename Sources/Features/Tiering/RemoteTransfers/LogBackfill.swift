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

    let partition: Partition
    private let now: Timestamp
    private var target: (end: Offset, config: LogConfig)?
    private var prefix: LogPrefix?

    init(_ partition: Partition, now: Timestamp) { (self.partition, self.now) = (partition, now) }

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
        if target == nil { target = try findTarget() }
        guard let (end, config) = target, remote.start < end else {
            discard()
            return try extendLog { log throws(LogError) in try log.lowerStart(to: remote.start) }
        }
        let (index, from) = (RemoteIndex(partition.key, manifest, objects), prefix?.endOffset ?? remote.start)
        // Retention has overtaken the download.
        guard from >= remote.start else { throw .local(.stale) }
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
        return try extendLog { log throws(LogError) in
            try prefix?.prepend(to: log, start: remote.start, aborted: aborted, now: now)
        }
    }

    private func findTarget() throws(RemoteError) -> (end: Offset, config: LogConfig) {
        do { return try partition.tier.firstSegment() } catch { throw Self.error(error) }
    }

    private func extendLog(_ body: (Log) throws(LogError) -> Void) throws(RemoteError) -> UInt64 {
        do { return try partition.tier.extendBackwards(body) } catch { throw Self.error(error) }
    }

    private static func error(_ failure: Partition.Failure) -> RemoteError {
        .local(failure.diskError.map(LogError.disk) ?? .unfitting(failure.message))
    }
}
