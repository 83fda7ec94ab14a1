package import CommitLog
import Metadata
package import Partitions
import Ports
import Records
package import RemoteLog
package import Vocabulary

/// Reads a partition's committed records from the local log or the bucket.
package struct TieredReader: Sendable {
    private let partition: Partition
    package let local: LogReader

    package init(_ partition: Partition, _ local: LogReader) {
        (self.partition, self.local) = (partition, local)
    }

    package var startOffset: Offset { partition.tier.state.logStart(local: local.startOffset) }

    /// Only another replica has the records between the bucket's and the local ones, so a search would skip them.
    var awaitsReupload: Bool {
        let (localStart, tier) = (local.startOffset, partition.tier.state)
        return tier.isReuploading && tier.log?.evictableEnd ?? 0 < localStart
    }

    /// Nil if `offset` is local.
    package func remote(at offset: Offset, _ objects: RemoteObjects) throws(RemoteError) -> RemoteReader? {
        // In this order, since an upload is recorded before its local copy goes.
        let localStart = local.startOffset
        let tier = partition.tier.state
        let start = tier.logStart(local: localStart)
        guard offset >= start else {
            throw .local(.offsetOutOfRange(requested: offset, start: start, end: local.endOffset))
        }
        // The client retries until the replica that has the offset leads, or the log start has passed it.
        if tier.isReuploading, offset < localStart, offset >= tier.log?.evictableEnd ?? 0 {
            throw .local(.stale)
        }
        guard offset < localStart || tier.isRestoring, let manifest = tier.log?.manifest else { return nil }
        guard offset < manifest.stableEnd else {
            if !partition.isLed { throw .local(.stale) }
            throw .store(
                ObjectError(
                    .notFound,
                    "offset \(offset) of \(partition.id) is neither in the local log nor in the manifest"))
        }
        return RemoteReader(
            RemoteIndex(partition.key, manifest, objects),
            bound: tier.isRestoring ? manifest.stableEnd : min(localStart, manifest.stableEnd))
    }

    /// Whether all records that only the bucket has are older than `time`. Needs no request to the store.
    func isLocal(from time: Int64) -> Bool {
        let start = local.startOffset
        guard let manifest = partition.tier.log?.manifest,
            let bytes = try? local.batches(from: start, maxBytes: 1),
            let first = try? BatchHeader(bytes.span.bytes), first.baseOffset < manifest.end.value,
            first.maxTimestamp >= 0
        else { return false }
        return time - first.maxTimestamp > manifest.disorderMs
    }

    /// Like `LogReader.consumerBatches`. Blocks on the disk, but not on the store.
    package func batches(
        from: Offset, maxBytes: Int, bound: Offset, tellsAborted: Bool, _ objects: RemoteObjects
    ) throws(RemoteError) -> (bytes: [UInt8], aborted: [AbortedTransaction]) {
        var from = from
        if let remote = try remote(at: from, objects) {
            let found = try remote.limited(to: bound).batches(
                from: from, maxBytes: maxBytes, tellsAborted: tellsAborted)
            if !found.pieces.isEmpty { return (found.bytes, found.aborted) }
            from = remote.bound
        }
        return try RemoteError.wrapping { () throws(LogError) in
            try local.consumerBatches(
                from: from, maxBytes: maxBytes, bound: bound, tellsAborted: tellsAborted)
        }
    }
}
