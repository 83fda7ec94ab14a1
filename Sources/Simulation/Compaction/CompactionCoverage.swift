package typealias CompactionCoverage = Coverage<CompactionEvent>

/// What happens to a compacted partition, as seen in responses and in its replicas' logs.
package enum CompactionEvent: CaseIterable, Sendable {
    // Acknowledged to a client.
    case plainBatch, idempotentBatch, tombstone, commit, abort
    case deletionInsideBatch, deletionInsideTransaction
    // Counted once for each check of a replica that shows it.
    case leaderRead, followerRead, gzip, snappy, lz4, zstd, emptyBatch
    case openTransaction, transactionAcrossSegments, abortedRecordFiltered
    case recordCompacted, tombstoneRemoved, retention
    // Counted when the replica is in sync afterwards.
    case replicaAdded, logMoved, longAbsence
}
