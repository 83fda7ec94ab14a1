package import BrokerRuntime
package import Consensus
package import Vocabulary

/// What came of the replica's steps, for the other parts of the quorum, in the order in which it came about.
package enum ReplicaNews {
    case send(RaftMessage, to: ReplicaKey)
    /// There is more for that replica: `nextMessage(to:)` gives it.
    case replicate(to: ReplicaKey)
    /// These are committed, and follow those that were before.
    case committed([LoggedEntry])
    /// The leader's snapshot took the place of all that there was.
    case replaced(SnapshotState)
    /// Another leads, or nobody, or this replica, perhaps not for the first time.
    case leaderChanged
    /// This replica has no room for entries: it decides nothing more, and hands the leadership over.
    case resigned
    /// What others said for a while was not heard. They learn that by the end of the connections.
    case wasDeaf
    case readReady(id: UInt64, index: Offset)
    case readRefused(id: UInt64)
    /// This voter set is to go into the log behind what is decided.
    case votersWanted(VoterSet)
    case votersChanged
    case voterChangeEnded(VoterChangeOutcome)
    case transferEnded(isDone: Bool)
    case snapshotEnded(AdminDesk.Outcome)
    /// Its disk failed: it takes no part any more.
    case failed(String)
    /// It takes no part any more for another reason.
    case stopped(String)
}
