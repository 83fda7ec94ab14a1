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
    var version: MetadataVersion = .initial
    /// The result of comparing the replicas' logs.
    var winner: Election.Winner?
}
