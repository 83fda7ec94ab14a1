import BrokerRuntime
import HashTreeCollections
import Metadata
package import Vocabulary

/// Names the current leaders of the partitions that have moved, for one response (KIP-951).
package struct LeaderHints {
    /// The leaders so far, whose addresses end the response.
    package private(set) var named: [ClusterView.Node] = []
    private var nodes: [BrokerID: ClusterView.Node]?

    package init() {}

    /// - Parameter view: evaluated only for an error about the leader.
    /// - Returns: nil for other errors, and if there is no leader that the client can reach.
    package mutating func leader(
        of topic: TopicID, _ index: Int32, for error: ErrorCode, in view: @autoclosure () -> ClusterView
    ) -> (id: BrokerID, epoch: LeaderEpoch)? {
        guard error == .notLeaderOrFollower || error == .fencedLeaderEpoch else { return nil }
        let view = view()
        guard let state = view.image.partition(topic, index), state.leader != .none,
            state.leader != view.config.nodeID || error == .fencedLeaderEpoch
        else { return nil }
        if nodes == nil {
            nodes = Dictionary(uniqueKeysWithValues: view.nodes(includingFenced: false).map { ($0.id, $0) })
        }
        guard let node = nodes![state.leader] else { return nil }
        if !named.contains(where: { $0.id == node.id }) { named.append(node) }
        return (state.leader, state.leaderEpoch)
    }
}
