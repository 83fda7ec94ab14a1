package import Metadata
package import Vocabulary

/// Divides each intent's rate among the pairs of leader and new replica.
///
/// Only leaders throttle. All of them compute the same shares from the metadata, so a broker also receives no more than
/// the rate. A replica that the balancer did not add is never slowed.
package enum MoveRates {
    package struct Link: Hashable {
        package let task: BalanceTask
        package let leader: BrokerID
        package let follower: BrokerID
    }

    package typealias Share = (bytesPerSecond: Int64, partitions: [TopicPartition])

    /// The rate, plus the writes to automatic moves: no operator watches those, so they must always catch up.
    /// - Parameter writes: a partition's present write rate, which may be far above the plan's.
    package static func allowance(_ rate: Int64, for moves: [ReplicaMove], writes: (TopicPartition) -> Int64)
        -> Int64
    {
        let extra = moves.filter { $0.task == .automatic }.reduce(0) {
            $0 + max($1.bytesPerSecond, writes($1.partition))
        }
        return max(1, min(rate, .max - extra) + extra)
    }

    package static func shares(of leader: BrokerID, in image: ClusterImage, writes: (TopicPartition) -> Int64)
        -> [Link: Share]
    {
        var links: [Link: [ReplicaMove]] = [:]
        for move in image.balancer.moves {
            guard let state = image.partition(move.partition), state.targetReplicas == move.to,
                state.leader != .none
            else { continue }
            for id in state.adding where !state.isr.contains(id) && image.broker(id)?.isActive == true {
                links[Link(task: move.task, leader: state.leader, follower: id), default: []].append(move)
            }
        }
        var shares: [Link: Share] = [:]
        for (link, moves) in links where link.leader == leader {
            guard let rate = image.balancer[link.task]?.bytesPerSecond else { continue }
            let related = links.keys.filter { $0.task == link.task }
            let sharing = max(
                related.count { $0.leader == leader }, related.count { $0.follower == link.follower })
            shares[link] = (
                allowance(rate / Int64(sharing), for: moves, writes: writes), moves.map(\.partition)
            )
        }
        return shares
    }
}
