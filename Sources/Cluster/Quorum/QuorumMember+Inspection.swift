import Consensus
import Controller
import Coordination
import Metadata
import MetadataLog
package import Vocabulary

/// What checkers see of a replica from outside its loop, without touching it. Not for other threads.
extension QuorumMember {
    package var term: LeaderEpoch { replica.raft.term }
    package var isLeader: Bool { replica.raft.role == .leader }
    /// Whom it votes for in its term; nil: nobody yet.
    package var votedFor: BrokerID? { replica.raft.hardState.votedFor?.id }
    package var logEndOffset: Offset { replica.raft.logEnd }
    /// All below is committed, as this replica knows.
    package var committedOffset: Offset { replica.raft.committed }
    package var appliedOffset: Offset { state.applied }
    /// Why this replica takes no part any more.
    package var failureReason: String? { replica.failure }
    package var voterIDs: [BrokerID] { replica.raft.voters.voters.map(\.key.id) }

    /// The term of the entry before `end`; nil where the log does not reach back there.
    package func term(before end: Offset) -> LeaderEpoch? { replica.raft.position(at: end)?.term }

    /// Of all that is applied: equal on replicas that have applied the same.
    package var stateDigest: UInt64 { state.coordination.digest }

    /// The last transaction of the committed metadata, and a hash of them that holds in this process. O(n).
    package var metadataOffset: Offset { state.metadata.committed.lastOffset }
    package var metadataHash: Int { state.metadata.committed.contentHash }

    /// Sessions that own a node and are not alive.
    package var orphanedOwners: [Int64] { state.coordination.orphanedOwners }

    package func checkInvariants() {
        guard replica.failure == nil else { return }
        replica.raft.checkInvariants()
        let (applied, end) = (state.applied, replica.endOffset)
        invariant(applied <= end, "applied up to \(applied), the log ends at \(end)")
        invariant(replica.raft.logEnd == end, "Raft's log ends at \(replica.raft.logEnd), but the log on disk at \(end)")
    }
}
