package import CommitLog
import Synchronization
package import Vocabulary

/// How replicas agree on the removal of tombstones and transaction markers.
extension Partition {
    /// What a leader sends to its followers with each fetch response.
    package struct RemovalNotice: Equatable, Sendable {
        package let mark: RemovalHistory.Mark
        /// Every assigned replica has the records below this offset.
        package let replicated: Offset

        package init(mark: RemovalHistory.Mark, replicated: Offset) {
            self.mark = mark
            self.replicated = replicated
        }
    }

    /// A running follower that has copied nothing for this long counts as absent.
    private static let stalledCopyMs: Int64 = 600_000

    package func removalLimit(fenced: Set<BrokerID>, absenceMaxMs: Int64, now: Instant) -> RemovalLimit {
        standing.withLock { standing in
            guard let replicas = standing.replicas, let removed = standing.reader?.removalMark.offset else {
                return RemovalLimit(replicated: standing.toldReplicatedOffset, absenceMaxMs: absenceMaxMs)
            }
            let copied = replicas.replicatedOffset(removed: removed) { id, progressedAt in
                !fenced.contains(id)
                    && progressedAt.map { now < $0.adding(milliseconds: Self.stalledCopyMs) } ?? false
            }
            return RemovalLimit(
                replicated: replicas.replicatedOffset(removed: removed), copied: copied,
                absenceMaxMs: absenceMaxMs)
        }
    }

    /// Nil unless this broker leads in `epoch`. Call after locating the records, so that the mark is not older than they are.
    func removalNotice(in epoch: LeaderEpoch, of reader: LogReader) -> RemovalNotice? {
        let mark = reader.removalMark
        return standing.withLock { standing in
            guard standing.leaderEpoch == epoch,
                let replicated = standing.replicas?.replicatedOffset(removed: mark.offset)
            else { return nil }
            if replicated < standing.highWatermark { standing.hasSentLaggingOffset = true }
            return RemovalNotice(mark: mark, replicated: replicated)
        }
    }
}
