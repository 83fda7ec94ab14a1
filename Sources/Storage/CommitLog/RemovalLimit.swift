package import Vocabulary

/// Which expired tombstones and markers the clock and the other replicas allow compaction to remove.
///
/// The limit only spares a replica a full copy. `RemovalHistory` keeps it correct whatever was removed.
package struct RemovalLimit: Equatable, Sendable {
    /// Every assigned replica has the records below.
    private let replicated: Offset
    /// Every replica that is catching up now has the records below.
    private let copied: Offset
    /// How long after its expiry a record waits for an absent replica.
    private let absenceMaxMs: Int64
    /// The batch that ends here has the log's last record, and stays.
    private(set) var keptEnd: Offset = Offset(.max)
    private(set) var history: ClockHistory = .steady
    /// How long before its horizon a batch was stamped with it.
    private var deleteRetentionMs: Int64 = 0

    package static let unlimited = RemovalLimit(replicated: Offset(.max), absenceMaxMs: 0)

    package init(replicated: Offset, copied: Offset = Offset(.max), absenceMaxMs: Int64) {
        self.replicated = replicated
        self.copied = copied
        self.absenceMaxMs = absenceMaxMs
    }

    /// Kafka never compacts a log's last record, and applications read until they have seen it.
    func keepingLastRecord(before end: Offset) -> RemovalLimit {
        var limit = self
        limit.keptEnd = end
        return limit
    }

    package func aging(by history: ClockHistory, deleteRetentionMs: Int64) -> RemovalLimit {
        var limit = self
        limit.history = history
        limit.deleteRetentionMs = deleteRetentionMs
        return limit
    }

    /// The time to compare the removal's horizon with.
    func time(for removal: PendingRemoval, at now: Timestamp) -> Int64 {
        history.deletionTime(for: removal.horizon.subtracting(deleteRetentionMs), at: now).milliseconds
    }

    func allows(_ removal: PendingRemoval, now: Timestamp) -> Bool {
        let time: Int64 = self.time(for: removal, at: now)
        guard removal.horizon <= time, removal.end < keptEnd else { return false }
        if removal.end <= replicated || Canary.tombstonesIgnoreReplicas.isChosen { return true }
        return removal.end <= copied && removal.horizon.adding(absenceMaxMs) <= time
    }
}

/// A batch with tombstones, or a marker, that may be removed from its delete horizon on (KIP-534).
struct PendingRemoval: Equatable, Sendable {
    /// The offset after the batch.
    let end: Offset
    let horizon: Int64
}
