import BrokerRuntime
import Metadata
import Requests
import Vocabulary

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
