package import Records
package import Vocabulary

/// One batch to append, already admitted; where it lies, its offsets are stamped into it.
package struct AppendItem {
    /// Exactly the batch; valid during the call only.
    package var bytes: UnsafeMutableRawBufferPointer
    package var header: BatchHeader
    package var transaction = Transaction.unverified
    /// Its producer was refused another batch before it, and may send that again: so it is taken only if it is next.
    package var isBehindRefused = false
    /// The next item is part of the same mirror run, so only the run's last item waits for the commit.
    package var isContinued = false
    /// Produced with acks=1 or 0: the page cache must have it when the append returns.
    package var skipsCommit = false
    package var outcome: AppendOutcome

    /// What is known of a batch's transaction besides what its header says.
    package enum Transaction: Sendable {
        /// Nothing. That will do where it is open here already.
        case unverified
        /// The coordinator said that it covers the partition; it was asked when the producer's last marker here was at that offset.
        case verified(since: Int64)
        /// The same, where the coordinator added the partition because of this batch. A marker that came meanwhile does no harm if it ended the
        /// transaction before this one.
        case added(since: Int64)
        /// The records are a coordinator's own, who has asked.
        case known
        /// The batch ends it.
        case marker(TransactionMarker, hasOwnEpoch: Bool)
    }

    var marker: TransactionMarker? { if case .marker(let marker, _) = transaction { marker } else { nil } }

    package init(
        bytes: UnsafeMutableRawBufferPointer, header: BatchHeader, transaction: Transaction = .unverified, outcome: AppendOutcome = .pending
    ) {
        self.bytes = bytes
        self.header = header
        self.transaction = transaction
        self.outcome = outcome
    }
}

package enum AppendOutcome: Equatable, Sendable {
    /// Not looked at yet.
    case pending
    /// The first record's offset; the time that the broker gave, when the topic asks for it.
    case appended(base: Offset, logAppendTime: Timestamp?)
    /// One of the producer's last five batches: answered with what it was given then (KIP-98).
    case duplicate(base: Offset, timestamp: Timestamp)
    case refused(ErrorCode, String)
    /// Its transaction is not open here: the coordinator is to say whether it covers the partition. To be tried again as
    /// `verified(since:)` or `added(since:)`.
    case unverified(since: Int64)
}

/// What an append of a follower added.
package struct FollowerAppend: Equatable, Sendable {
    package let first: Offset
    /// The offset behind the last record.
    package let end: Offset
    package let byteCount: Int
    /// The largest timestamp of the batches; -1 when none has one.
    package let maxTimestamp: Timestamp
}
