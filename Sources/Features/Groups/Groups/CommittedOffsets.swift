import Coordinators
import Messages
package import Vocabulary

/// How far a group has read a partition, as it said.
package struct CommittedOffset: Sendable, Equatable {
    package let offset: Int64
    package let leaderEpoch: Int32
    package let metadata: String
    package let committedAt: Timestamp
    /// As old clients could ask for.
    let expiresAt: Timestamp?
    /// A topic that was made again begins without offsets. Zero: it was stored by a program that did not say.
    let topicID: TopicID
    /// How many were stored in the shard before it: what a transaction brings may be older than what was committed meanwhile.
    var order: UInt64 = 0

    init(offset: Int64, leaderEpoch: Int32, metadata: String, committedAt: Timestamp, expiresAt: Timestamp?, topicID: TopicID) {
        self.offset = offset
        self.leaderEpoch = leaderEpoch
        self.metadata = metadata
        self.committedAt = committedAt
        self.expiresAt = expiresAt
        self.topicID = topicID
    }

    init(_ value: OffsetCommitValue) {
        self.init(
            offset: value.offset, leaderEpoch: value.leaderEpoch, metadata: value.metadata,
            committedAt: Timestamp(milliseconds: value.commitTimestamp),
            expiresAt: value.expireTimestamp >= 0 ? Timestamp(milliseconds: value.expireTimestamp) : nil, topicID: value.topicId)
    }

    func isOf(_ topic: TopicID) -> Bool { topicID == .zero || topicID == topic }

    /// Version 1 alone can say when it expires, and 4 of which topic it is.
    func record(_ group: String, _ topic: String, _ partition: Int32) -> CoordinatorRecord {
        var value = OffsetCommitValue(
            offset: offset, leaderEpoch: leaderEpoch, metadata: metadata,
            commitTimestamp: committedAt.milliseconds)
        if let expiresAt {
            (value.expireTimestamp, value.leaderEpoch) = (expiresAt.milliseconds, -1)
            return CoordinatorRecord(OffsetCommitKey.recordType, Self.key(group, topic, partition), value, version: 1)
        }
        value.topicId = topicID
        return CoordinatorRecord(OffsetCommitKey.recordType, Self.key(group, topic, partition), value, version: 4)
    }

    static func tombstone(_ group: String, _ topic: String, _ partition: Int32) -> CoordinatorRecord {
        CoordinatorRecord(OffsetCommitKey.recordType, key(group, topic, partition), nil)
    }

    private static func key(_ group: String, _ topic: String, _ partition: Int32) -> OffsetCommitKey {
        OffsetCommitKey(group: group, topic: topic, partition: partition)
    }
}

/// What a group has committed: by topic, then by partition.
typealias GroupOffsets = [ExactText: [Int32: CommittedOffset]]
