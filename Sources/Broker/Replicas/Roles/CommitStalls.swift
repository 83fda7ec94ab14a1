import Metadata
import Partitions
import Vocabulary

/// Finds the ISR members that alone hold back commits, from samples of their positions.
///
/// It judges progress, not lag: under load a distant replica is seconds behind, but keeps moving.
struct CommitStalls {
    struct Stall: Equatable {
        /// `.none` for the leader.
        let id: BrokerID
        let durationMs: Int64
    }

    private struct Member {
        let id: BrokerID
        let position: Offset
        let hasReported: Bool
        /// Since when it has been at this position, before the log end.
        var waitingSince: Instant?
        /// Since when enough members for an ISR have been after it.
        var overtakenSince: Instant?
    }

    /// Multiplies the limit for a member whose delay has a harmless explanation.
    private static let leniency: Int64 = 5
    /// A member that waits for this long counts as slow for `slowMemoryMs`.
    private static let slowMs: Int64 = 500
    private static let slowMemoryMs: Int64 = 2000

    private var partitions: [TopicIDPartition: (epoch: LeaderEpoch, members: [Member])] = [:]
    /// By broker, over all partitions.
    private var advancedAt: [BrokerID: Instant] = [:]
    private var slowAt: [BrokerID: Instant] = [:]

    /// Call it for all partitions before `stalls`.
    mutating func observe(_ positions: ISRPositions, of key: TopicIDPartition, at now: Instant) {
        let known = partitions[key].flatMap { $0.epoch == positions.epoch ? $0.members : nil } ?? []
        let members = positions.members.map { sample in
            var previous = known.first { $0.id == sample.id }
            if let position = previous?.position, position != sample.position {
                (advancedAt[sample.id], previous) = (now, nil)
            }
            var member = Member(id: sample.id, position: sample.position, hasReported: sample.hasReported)
            if sample.position < positions.logEnd { member.waitingSince = previous?.waitingSince ?? now }
            if positions.members.count(where: { $0.position > sample.position }) >= positions.floor {
                member.overtakenSince = previous?.overtakenSince ?? now
            }
            if now.milliseconds(since: member.waitingSince ?? now) >= Self.slowMs { slowAt[sample.id] = now }
            return member
        }
        partitions[key] = (positions.epoch, members)
    }

    mutating func forget(_ key: TopicIDPartition) { partitions[key] = nil }

    /// The followers that were slow in the samples of that time.
    func slowFollowers(at now: Instant) -> Set<BrokerID> {
        Set(slowAt.compactMap { $1 == now && $0 != .none ? $0 : nil })
    }

    /// - Parameter isSick: whether there is other evidence against a follower.
    func stalls(of key: TopicIDPartition, at now: Instant, limitMs: Int64, isSick: (BrokerID) -> Bool)
        -> [Stall]
    {
        let members = partitions[key]?.members ?? []
        return members.compactMap { member in
            guard let since = member.overtakenSince, case let durationMs = now.milliseconds(since: since),
                durationMs >= limitMs
            else { return nil }
            let isBusy = advancedAt[member.id].map { now.milliseconds(since: $0) < limitMs } ?? false
            let areOthersSlow = members.contains { other in
                other.position > member.position
                    && slowAt[other.id].map { now.milliseconds(since: $0) < Self.slowMemoryMs } == true
            }
            let isExcused =
                member.id == .none || !isSick(member.id) && (isBusy || areOthersSlow || !member.hasReported)
            return isExcused && durationMs < Self.leniency * limitMs
                ? nil : Stall(id: member.id, durationMs: durationMs)
        }
    }
}
