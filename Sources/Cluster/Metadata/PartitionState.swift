package import Vocabulary

/// A partition by its topic's id: it stays the same partition when a topic of the same name replaces the old one.
package struct TopicIDPartition: Hashable, Comparable, Sendable, CustomStringConvertible {
    package let topic: TopicID
    package let partition: Int32

    package init(topic: TopicID, partition: Int32) {
        self.topic = topic
        self.partition = partition
    }

    package var description: String { "\(topic)-\(partition)" }

    package static func < (a: Self, b: Self) -> Bool {
        a.topic == b.topic ? a.partition < b.partition : a.topic < b.topic
    }
}

/// What a leader owes before it may serve: nothing, or a recovery after an unclean election (KIP-704).
package enum LeaderRecovery: UInt8, Sendable {
    case recovered = 0
    case recovering = 1
}

/// Who holds one partition, who leads it, and who may lead it next.
///
/// - `replicas`: in order of preference; the first is the preferred leader.
/// - `directories`: the log directory of each replica, in the order of `replicas` (KIP-858).
/// - `isr`: in sync, in the order of `replicas`; they hold every committed record.
/// - `eligibleLeaders`: out of sync, yet known to hold every committed record, because nothing could be committed
///   since they left: the ISR was below `min.insync.replicas` (KIP-966). Empty when the ISR is large enough.
/// - `nextLeader`: the member of the ISR to which the leader is to hand over, or `.none`. From level 23 on.
/// - `lastKnownLeader`: who led before nobody could (KIP-966), `.none` while someone leads.
/// - `leaderEpoch` rises with each change of leader and each removal of a replica, `partitionEpoch` with each change of anything (KIP-497).
/// - `adding`, `removing`: a reassignment under way (KIP-455).
package struct PartitionState: Hashable, Sendable {
    package var replicas: [BrokerID]
    package var directories: [UUID128]
    package var isr: [BrokerID]
    package var eligibleLeaders: [BrokerID] = []
    package var leader: BrokerID
    package var nextLeader: BrokerID = .none
    package var lastKnownLeader: BrokerID = .none
    package var leaderEpoch: LeaderEpoch = 0
    package var partitionEpoch: Int32 = 0
    package var recovery: LeaderRecovery = .recovered
    package var election: ElectionStatus = ElectionStatus()
    package var adding: [BrokerID] = []
    package var removing: [BrokerID] = []
    /// The leader epoch of the last unclean election. Logs that end before it may have to truncate committed records.
    package var uncleanEpoch: LeaderEpoch?
    /// The leader epoch of the last election that relied on one restarted replica while another was absent. If the
    /// winner's disk had been rolled back, what the absent replica truncates may have been acknowledged.
    package var unverifiedEpoch: LeaderEpoch?
    /// Caps `min.insync.replicas` while replicas are first filled, after a recovery or when a topic grows.
    /// It rises with the ISR and never falls. During a reassignment it may be `.max`, for `hasFilledCopy`.
    package var inSyncLimit: Int32?

    package init(replicas: [BrokerID], directories: [UUID128], isr: [BrokerID], leader: BrokerID) {
        invariant(
            replicas.count == directories.count,
            "\(replicas.count) replicas, \(directories.count) directories")
        self.replicas = replicas
        self.directories = directories
        self.isr = isr == replicas ? replicas : isr  // One array for both.
        self.leader = leader
    }

    /// The log directory of the replica on `broker`; nil when it holds none.
    package func directory(on broker: BrokerID) -> UUID128? {
        replicas.firstIndex(of: broker).map { directories[$0] }
    }

    /// Whether a reassignment has added this replica, and it is not known to have caught up.
    package func mayBePartialCopy(_ id: BrokerID) -> Bool {
        adding.contains(id) && !isr.contains(id) && !eligibleLeaders.contains(id) && id != lastKnownLeader
    }

    /// Some replica that the reassignment adds has been in the ISR, so that `inSyncLimit` exceeds the others' number.
    package var hasFilledCopy: Bool { !adding.isEmpty && inSyncLimit ?? 0 > replicas.count - adding.count }

    /// A move has nothing more to copy. It may still wait for a handover, or for replicas that stay.
    package var hasCopiedMove: Bool { isMoving && adding.allSatisfy { removing.contains($0) || isr.contains($0) } }

    /// Whether a damaged replica cannot count on this one.
    package func isUnfilled(_ id: BrokerID) -> Bool { mayBePartialCopy(id) && !hasFilledCopy }

    /// Whether no other replica could restore this one. A reassignment changes that once a copy has been in sync.
    package func hasSoleCopy(on id: BrokerID) -> Bool {
        !isUnfilled(id) && replicas.allSatisfy { $0 == id || isUnfilled($0) }
    }

    /// How many in-sync replicas a commit needs, given `min.insync.replicas`.
    package func requiredInSync(_ configured: Int) -> Int {
        Redundancy.requiredInSync(configured, of: min(replicas.count, inSyncLimit.map(Int.init) ?? .max))
    }

    package mutating func apply(_ change: PartitionChange) {
        partitionEpoch = change.partitionEpoch
        if let value = change.leaderEpoch { leaderEpoch = value }
        if let value = change.leader { leader = value }
        if let value = change.nextLeader { nextLeader = value }
        if let value = change.isr { isr = value }
        if let value = change.eligibleLeaders { eligibleLeaders = value }
        if let value = change.lastKnownLeader { lastKnownLeader = value }
        if let value = change.recovery { recovery = value }
        if let value = change.election { election = value }
        if let value = change.replicas { replicas = value }
        if let value = change.directories { directories = value }
        if let value = change.adding { adding = value }
        if let value = change.removing { removing = value }
        if let value = change.uncleanEpoch { uncleanEpoch = value }
        if let value = change.unverifiedEpoch { unverifiedEpoch = value }
        if let value = change.inSyncLimit { inSyncLimit = value == 0 ? nil : value }
        invariant(
            replicas.count == directories.count,
            "\(replicas.count) replicas, \(directories.count) directories")
    }
}

/// What changed in a partition; nil leaves a field as it was. Says everything outright, epochs too, so that replaying
/// it needs no rule that a later version could change.
package struct PartitionChange: Hashable, Sendable {
    package var partitionEpoch: Int32
    package var leaderEpoch: LeaderEpoch?
    package var leader: BrokerID?
    package var nextLeader: BrokerID?
    package var isr: [BrokerID]?
    package var eligibleLeaders: [BrokerID]?
    package var lastKnownLeader: BrokerID?
    package var recovery: LeaderRecovery?
    package var election: ElectionStatus?
    package var replicas: [BrokerID]?
    package var directories: [UUID128]?
    package var adding: [BrokerID]?
    package var removing: [BrokerID]?
    package var uncleanEpoch: LeaderEpoch?
    package var unverifiedEpoch: LeaderEpoch?
    /// 0 removes the limit.
    package var inSyncLimit: Int32?

    package init(partitionEpoch: Int32) { self.partitionEpoch = partitionEpoch }

    /// Whether this elects a leader that may lack committed records.
    package var isUncleanElection: Bool {
        if recovery == .recovering || uncleanEpoch != nil { return true }
        // A sole replica gets neither mark. Its election is unclean if it gives up the directory that held the log.
        guard let leader, leader != .none else { return false }
        return replicas == nil && directories == [ReplicaDirectory.unassigned]
    }

    /// Also an election among all logs when no replica that was in sync has kept its own.
    package var mayLoseRecords: Bool { isUncleanElection || election?.reason == .allCompared }

    /// The difference between two states, as the record to write; nil when nothing but epochs could differ.
    ///
    /// The leader epoch of `new` must already count any election; the partition epoch becomes the next one.
    package init?(from old: PartitionState, to new: PartitionState) {
        self.init(partitionEpoch: old.partitionEpoch)
        if new.leaderEpoch != old.leaderEpoch { leaderEpoch = new.leaderEpoch }
        // A removed replica may be added again. What it reported before it deleted its log must not count then.
        if leaderEpoch == nil, new.leader != .none, !old.replicas.allSatisfy(new.replicas.contains) {
            leaderEpoch = LeaderEpoch(old.leaderEpoch.value + 1)
        }
        if new.leader != old.leader { leader = new.leader }
        // A handover ends with either of its replicas.
        let next: BrokerID = new.leader != .none && new.leader != new.nextLeader && new.isr.contains(new.nextLeader) ? new.nextLeader : .none
        if next != old.nextLeader { nextLeader = next }
        if new.isr != old.isr { isr = new.isr }
        if new.eligibleLeaders != old.eligibleLeaders { eligibleLeaders = new.eligibleLeaders }
        if new.lastKnownLeader != old.lastKnownLeader { lastKnownLeader = new.lastKnownLeader }
        if new.recovery != old.recovery { recovery = new.recovery }
        if new.election != old.election { election = new.election }
        if new.replicas != old.replicas { replicas = new.replicas }
        if new.directories != old.directories { directories = new.directories }
        if new.adding != old.adding { adding = new.adding }
        if new.removing != old.removing { removing = new.removing }
        if new.uncleanEpoch != old.uncleanEpoch { uncleanEpoch = new.uncleanEpoch }
        if new.unverifiedEpoch != old.unverifiedEpoch { unverifiedEpoch = new.unverifiedEpoch }
        if new.inSyncLimit != old.inSyncLimit { inSyncLimit = new.inSyncLimit ?? 0 }
        if self == PartitionChange(partitionEpoch: old.partitionEpoch) { return nil }
        partitionEpoch = old.partitionEpoch + 1
    }
}

/// Places of a replica that are no directory (KIP-858).
package enum ReplicaDirectory {
    /// The broker chooses, and says so later.
    package static let unassigned = UUID128(high: 0, low: 0)
    /// It was on a directory that failed.
    package static let lost = UUID128(high: 0, low: 1)
    /// On the way from another layout of the cluster's metadata.
    package static let migrating = UUID128(high: 0, low: 2)
    /// The replica begins anew, with nothing, and nobody leads from whom it could get what it had. Ours, not Kafka's.
    package static let emptied = UUID128(high: 0, low: 3)
}

extension PartitionState {
    /// Replicas come or go (KIP-455).
    package var isMoving: Bool { !adding.isEmpty || !removing.isEmpty }
}
