import HashTreeCollections
import Loops
import Metadata
import Requests
import Vocabulary

/// Tells clients whose metadata are old who leads a partition, with the error, so that they need not ask (KIP-951).
///
/// One for each answer: it gathers the leaders' addresses, which stand at the answer's end.
struct LeaderHints {
    private var nodes: [BrokerID: ClusterView.Node]?
    private(set) var named: [ClusterView.Node] = []

    /// - Parameter view: made only where there is such an error.
    /// - Returns: nil when the error says nothing about the leader, or nobody leads, or clients cannot reach who does.
    mutating func leader(
        of topic: TopicID, _ index: Int32, for error: ErrorCode, in view: @autoclosure () -> ClusterView
    ) -> (id: BrokerID, epoch: LeaderEpoch)? {
        guard error == .notLeaderOrFollower || error == .fencedLeaderEpoch else { return nil }
        let view = view()
        guard let state = view.image.partition(topic, index), state.leader != .none,
            state.leader != view.config.nodeID || error == .fencedLeaderEpoch
        else {
            return nil
        }
        if nodes == nil {
            nodes = Dictionary(uniqueKeysWithValues: view.nodes(includingFenced: false).map { ($0.id, $0) })
        }
        guard let node = nodes![state.leader] else { return nil }
        if !named.contains(where: { $0.id == node.id }) { named.append(node) }
        return (state.leader, state.leaderEpoch)
    }
}

extension FrameWriter {
    /// A tagged field of a partition's: its leader now.
    mutating func leader(_ leader: (id: BrokerID, epoch: LeaderEpoch), tag: Int) {
        uvarint(tag)
        uvarint(9)
        int32(leader.id.value)
        int32(leader.epoch.value)
        uvarint(0)
    }

    /// The tagged fields of an answer: where the leaders it names are reached.
    mutating func tags(nodes: [ClusterView.Node]) {
        if nodes.isEmpty { return noTags(flexible: true) }
        var size = Self.uvarintSize(nodes.count + 1)
        for node in nodes {
            size += 4 + Self.stringSize(node.host) + 4 + (node.rack.map(Self.stringSize) ?? 1) + 1
        }
        uvarint(1)
        uvarint(0)
        uvarint(size)
        uvarint(nodes.count + 1)
        for node in nodes {
            int32(node.id.value)
            string(node.host, flexible: true)
            int32(node.port)
            nullableString(node.rack, flexible: true)
            uvarint(0)
        }
    }

    private static func uvarintSize(_ value: Int) -> Int { max(1, (Int.bitWidth - value.leadingZeroBitCount + 6) / 7) }
    private static func stringSize(_ text: String) -> Int { uvarintSize(text.utf8.count + 1) + text.utf8.count }
}
