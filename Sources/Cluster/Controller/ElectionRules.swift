import HashTreeCollections
import Metadata
import Vocabulary

/// What decides who leads a partition.
struct ElectionRules {
    /// Whether the replica at this broker, in this directory, can lead and be in sync.
    var isLive: (BrokerID, UUID128) -> Bool
    /// And its disk has room and is fast, and its broker is neither demoted nor in maintenance.
    var isWell: (BrokerID, UUID128) -> Bool
    /// Whether a leader there can continue. One in controlled shutdown can, until another takes over.
    var canStay: (BrokerID, UUID128) -> Bool
    /// `min.insync.replicas`, as `Redundancy.requiredInSync` takes it.
    var inSyncMin: Int
    /// `unclean.leader.election.enable`.
    var allowsUnclean: Bool
    /// The operator wants a leader now, even an empty one.
    var isForced: Bool = false
    /// A broker that has started after a crash, if the topic caches writes.
    var restartedUnclean: BrokerID?
    /// `write.caching`.
    var cachesWrites: Bool = false
    /// A leader that works is replaced through a handover. Internal topics need none, since they are written with acks=all.
    var handsOver: Bool = false
    /// The result of comparing the replicas' logs.
    var winner: Election.Winner?
}

extension ElectionRules {
    /// Whether so few running replicas reach this broker that it could commit nothing as their leader.
    func isCutOff(_ id: BrokerID, in state: PartitionState, _ image: ClusterImage) -> Bool {
        guard let demotion = image.demotions[id], !demotion.isRecovering,
            state.replicas.contains(where: demotion.unreachableFrom.contains)
        else { return false }
        let connected: Int = zip(state.replicas, state.directories).count {
            isLive($0, $1) && !demotion.unreachableFrom.contains($0)
        }
        return connected < state.requiredInSync(inSyncMin)
    }

    /// Whether this replica would lead better than one that is cut off.
    func mayRelieve(_ id: BrokerID, in state: PartitionState, _ image: ClusterImage) -> Bool {
        isLive(id, state.directory(on: id) ?? ReplicaDirectory.lost)
            && image.demotions[id].map { $0.isRecovering || !$0.impairsService } ?? true
    }
}
