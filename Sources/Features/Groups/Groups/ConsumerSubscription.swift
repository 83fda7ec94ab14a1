import Messages
import Metadata
import Vocabulary
import Wire

/// What classic consumers say in their metadata, and are told in their assignments, where their protocol type is `consumer`.
struct ConsumerSubscription {
    let topics: [String]
    let owned: [(String, [Int32])]
    let rackID: String?

    init?(_ metadata: [UInt8]) {
        guard let found: ConsumerProtocolSubscription = Self.decode(metadata) else { return nil }
        topics = found.topics
        owned = found.ownedPartitions.map { ($0.topic, $0.partitions) }
        rackID = found.rackId
    }

    /// Reads only the fields of version 0, because some clients name a later version without adding its fields.
    static func topics(in metadata: [UInt8]) -> [String]? { ConsumerSubscription([0, 0] + metadata.dropFirst(2))?.topics }

    private static func decode<Value: VersionedMessage>(_ bytes: [UInt8]) -> Value? {
        let bytes = bytes.span.bytes
        var at = 0
        guard let version = try? readInt16(bytes, &at, "version"), version >= 0 else { return nil }
        return try? Value(bytes, &at, version: min(version, Value.validVersions.upperBound))
    }

    /// Nil: it is no consumer's assignment. An empty one is of nothing.
    static func assigned(_ assignment: [UInt8], in image: ClusterImage) -> PartitionSet? {
        if assignment.isEmpty { return PartitionSet() }
        guard let found: ConsumerProtocolAssignment = decode(assignment) else { return nil }
        return PartitionSet(found.assignedPartitions.compactMap { one in image.topic(named: one.topic).map { topic in
            (topic.id, one.partitions.filter { 0..<topic.partitionCount ~= $0 })
        } })
    }

    static func hasUserData(assignment: [UInt8]) -> Bool {
        (decode(assignment) as ConsumerProtocolAssignment?)?.userData?.isEmpty == false
    }

    /// - Parameter metadata: the member's own, whose version it understands.
    static func assignment(_ partitions: PartitionSet, in image: ClusterImage, like metadata: [UInt8]) -> [UInt8] {
        var at = 0
        let said = (try? readInt16(metadata.span.bytes, &at, "version")) ?? 0
        let version = min(max(0, said), ConsumerProtocolAssignment.validVersions.upperBound)
        var value = ConsumerProtocolAssignment()
        value.assignedPartitions = partitions.sorted.compactMap { id, partitions in
            guard let topic = image.topic(id) else { return nil }
            return ConsumerProtocolAssignment.TopicPartition(topic: topic.name, partitions: partitions)
        }
        return [0, UInt8(version)] + value.encoded(version: version)
    }
}
