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
        adding(writes, of: moves.filter { $0.task == .automatic }, to: rate)
    }

    private static func adding(_ writes: (TopicPartition) -> Int64, of moves: [ReplicaMove], to rate: Int64)
        -> Int64
    {
        let extra = moves.reduce(0) { $0 + max($1.bytesPerSecond, writes($1.partition)) }
        return max(1, min(rate, .max - extra) + extra)
    }

    /// - Parameter pace: see `MovePace`. It never takes a move below its partition's write rate.
    package static func shares(
        of leader: BrokerID, in image: ClusterImage, pace: Int64? = nil, writes: (TopicPartition) -> Int64
    )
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
            guard let intent = image.balancer[link.task], intent.bytesPerSecond != nil || pace != nil else {
                continue
            }
            let related = links.keys.filter { $0.task == link.task }
            let own: Int = related.count { $0.leader == leader }
            let sharing = max(own, related.count { $0.follower == link.follower })
            let ceiling = intent.bytesPerSecond.map {
                allowance($0 / Int64(sharing), for: moves, writes: writes)
            }
            let paced = pace.map { adding(writes, of: moves, to: $0 / Int64(own)) }
            shares[link] = (min(ceiling ?? .max, paced ?? .max), moves.map(\.partition))
        }
        return shares
    }
}
