import BrokerRuntime
import CommitLog
import Consensus
import MetadataLog
import Peers
import Ports
import Vocabulary

/// Keeps this broker's entry in the voter set true: its address, and after a disk replacement its directory (KIP-853).
///
/// Raft changes one voter at a time, so a replacement removes the old entry and then adds the new one. A marker
/// file carries the intention across a crash between the two.
struct VoterCorrection {
    private static let marker = MarkerFile(name: "replacing-voter", in: QuorumLog.directory)

    private var isReplacing: Bool

    init(on disk: any Disk) { isReplacing = Self.marker.isSet(on: disk) }

    /// Whether this broker's vote has yet to move to its new directory.
    func isMovingVote(_ replica: LogReplica) -> Bool {
        guard replica.settings.mayVote, replica.settings.endpoint != nil else { return false }
        return isReplacing || replica.voters.voter(replica.me.id).map { $0.key != replica.me } ?? false
    }

    /// The next change to request, if any. Only for a broker that holds the session of its node id.
    mutating func nextChange(_ replica: LogReplica) throws(DiskError) -> QuorumQuestion? {
        guard let endpoint = replica.settings.endpoint, let set = replica.raft.voterSets.last,
            set.offset < replica.committed
        else { return nil }
        let wanted = Voter(key: replica.me, host: endpoint.host, port: UInt16(clamping: endpoint.port))
        let mayVote = replica.settings.mayVote && !Canary.keepsReplacedVoter.isChosen
        guard let listed = set.voters.voter(replica.me.id) else {
            return isReplacing && mayVote ? .addVoter(wanted) : nil
        }
        if listed.key == replica.me {
            if isReplacing { try Self.marker.clear(on: replica.log.disk) }
            isReplacing = false
            return listed == wanted ? nil : .updateVoter(wanted)
        }
        guard mayVote else { return nil }
        if !isReplacing {
            try Self.marker.set(on: replica.log.disk)
            isReplacing = true
            replica.turn.log(
                .info, "The log directory was replaced; moving this broker's vote to the new one.",
                [
                    ("old.directory.id", "\(listed.key.directory)"),
                    ("directory.id", "\(replica.me.directory)"),
                ])
        }
        return .removeVoter(listed.key)
    }
}
