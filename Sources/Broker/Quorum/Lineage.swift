import Consensus
import Metadata
import Vocabulary

/// What a replica tells its peers about its metadata log, and compares with theirs, before any Raft message counts.
struct Lineage {
    enum Conflict {
        /// The cluster was recovered without this broker.
        case superseded
        /// The cluster was recovered without the peer.
        case peerSuperseded
        /// Two clusters were started with one cluster id, or one was recovered twice from different brokers.
        case unrelated
    }

    private(set) var details = PeerHello.Details()
    /// Every broker of the cluster understands details.
    private(set) var isFinalized: Bool

    /// - Parameters:
    ///   - pending: the entries after `image`. After a start nothing beyond the snapshot is applied until there is a leader.
    ///   - committed: entries below this offset are known to be committed.
    init(_ image: ClusterImage, pending: some Sequence<LoggedEntry>, committed: Offset, _ raft: Raft) {
        var epochs = image.storageEpochs
        isFinalized = image.history != nil
        details.history = image.history
        details.isLogEmpty = raft.logEnd == 0
        for logged in pending {
            guard case .transaction(let transaction) = logged.entry else { continue }
            for record in transaction.metadata {
                switch record {
                case .historyStarted(let history):
                    isFinalized = true
                    if logged.offset < committed { details.history = history }
                // True even if the record is never committed: the directory was written first.
                case .storageEpochSet(let directory, let epoch): epochs[directory] = epoch
                default: break
                }
            }
        }
        for key in raft.voters.keys { details.storageEpochs[key.directory] = epochs[key.directory] }
    }

    func conflict(with peer: PeerHello.Details) -> Conflict? {
        if details.isLogEmpty || peer.isLogEmpty || Canary.acceptsOldHistory.isChosen { return nil }
        // A recovered log starts with a snapshot, so a log that knows no history was never recovered.
        let (own, other) = (details.history?.recoveries ?? 0, peer.history?.recoveries ?? 0)
        if own != other { return own < other ? .superseded : .peerSuperseded }
        guard let history = details.history, let peerHistory = peer.history else { return nil }
        return history == peerHistory ? nil : .unrelated
    }
}

extension Lineage.Conflict {
    /// Why the connection is refused, and the remedy.
    var explanation: String {
        let remedy = "move \(QuorumLog.directory) out of its first log directory and start it again"
        return switch self {
        case .superseded:
            "The cluster was recovered with 'needletail cluster recover', and this broker has the metadata history "
                + "from before. To let it rejoin, \(remedy)."
        case .peerSuperseded:
            "The peer has the metadata history from before the cluster was recovered. To let it rejoin, \(remedy)."
        case .unrelated:
            "The peer has the same cluster id but an unrelated metadata history. Decide which history to keep; "
                + "stop each broker that has the other one, name the kept voters in its "
                + "controller.quorum.voters, \(remedy)."
        }
    }
}
