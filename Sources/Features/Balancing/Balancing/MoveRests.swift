package import BalancePlanner
package import Metadata
package import Vocabulary

/// Keeps automatic balancing from chasing noise: what it has just changed stays for a while. Only evening out waits,
/// never a repair. Every broker keeps this, and a change among the active brokers ends all rests.
package struct MoveRests: Sendable {
    /// In multiples of `balancer.interval.ms`.
    package static let intervals: Int64 = 30

    private var movedAt: [TopicPartition: Instant] = [:]
    private var leadersMovedAt: Instant?
    private var brokers: [BrokerID] = []

    package init() {}

    package mutating func observe(_ image: ClusterImage, at now: Instant) {
        let active = image.brokersByID.filter { $0.isActive && image.state(ofNode: $0.id) == .active }.map(
            \.id)
        if exchange(&brokers, with: active) != active { (movedAt, leadersMovedAt) = ([:], nil) }
        for move in image.balancer.moves where move.task == .automatic {
            if move.goal == .leaderTraffic { leadersMovedAt = now }
            if move.goal == .bytes { movedAt[move.partition] = now }
        }
    }

    package mutating func expire(intervalMs: Int64, at now: Instant) {
        func isResting(_ since: Instant) -> Bool {
            now.milliseconds(since: since) < Self.intervals * intervalMs
        }
        movedAt = movedAt.filter { isResting($1) }
        if leadersMovedAt.map(isResting) == false { leadersMovedAt = nil }
    }

    package func apply(to model: inout ClusterModel) {
        model.areLeadersResting = leadersMovedAt != nil
        if movedAt.isEmpty { return }
        for index in model.partitions.indices {
            model.partitions[index].isResting = movedAt[model.partitions[index].name] != nil
        }
    }
}
