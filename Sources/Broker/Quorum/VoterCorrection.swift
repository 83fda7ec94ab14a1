import Consensus
import Loops
import Ports
import Vocabulary

/// Keeps this broker's entry in the voter set true: its address, and after a disk replacement its directory (KIP-853).
///
/// Raft changes one voter at a time, so a replacement removes the old entry and then adds the new one. A marker
/// file carries the intention across a crash between the two.
struct VoterCorrection {
    private var marker: MarkerFile

    init(on disk: any Disk) { marker = MarkerFile(.replacingVoter, on: disk) }

    /// The next change to request, if any. Only for a broker that holds the session of its node id.
    mutating func nextChange(_ replica: LogReplica) throws(DiskError) -> QuorumQuestion? {
        guard let endpoint = replica.settings.endpoint, let set = replica.raft.voterSets.last,
            set.offset < replica.committed
        else { return nil }
        let wanted = Voter(key: replica.me, host: endpoint.host, port: UInt16(clamping: endpoint.port))
        let mayVote = replica.settings.mayVote && !Canary.keepsReplacedVoter.isChosen
        guard let listed = set.voters.voter(replica.me.id) else {
            return marker.isSet && mayVote ? .addVoter(wanted) : nil
        }
        if listed.key == replica.me {
            try marker.set(false)
            return listed == wanted ? nil : .updateVoter(wanted)
        }
        guard mayVote else { return nil }
        if !marker.isSet {
            try marker.set(true)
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
