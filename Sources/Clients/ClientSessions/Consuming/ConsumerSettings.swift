package import Client
package import Vocabulary

package struct ConsumerSettings: Sendable {
    package struct Group: Sendable {
        package let name: String
        /// Unique among all members. A classic coordinator chooses its own.
        let memberID: String
        package var isClassic: Bool = false
        package var commitsAutomatically: Bool = true
        /// Commits where a partition starts, so that a restart does not move `latest` on.
        package var commitsStart: Bool = true
        package var processingTimeoutMs: Int32 = 300_000
        /// With KIP-848 the coordinator uses the group's config instead, and does not tell it.
        package var sessionTimeoutMs: Int32 = 45_000

        package init(name: String, memberID: String) { (self.name, self.memberID) = (name, memberID) }

        var key: CoordinatorChannel.Key { .group(name.exact) }
    }

    /// Empty if the owner assigns the partitions. A group then only stores the offsets.
    package let topics: [String]
    package var group: Group?
    /// For partitions without a committed offset.
    package var start: ReadStart = .beginning
    /// Stops each partition at the end that it first finds, or before its offset here.
    package var ends: [TopicPartition: Offset]?
    package var continuesAfterDeletedRecords: Bool = true
    /// Records then wait until the owner has handled each `Rebalance`.
    package var reportsRebalances: Bool = false
    package var decompressedBytesMax: Int = 1 << 30
    /// A random one keeps a checkpoint from applying to another consumer.
    package var firstSerial: Int = 0
    package var fetch: Consumer.Settings = Consumer.Settings()

    package init(topics: [String]) {
        self.topics = Set(topics).sorted()
        (fetch.readsCommitted, fetch.detectsTruncation, fetch.prefetchBytesMax) = (true, true, 4 << 20)
    }
}

/// A position to commit. It is void once its partition has moved, or its topic was re-created.
package struct Checkpoint: Sendable {
    package let position: ReadPosition
    /// Changes with each assignment of the partition, and with each seek.
    let serial: Int

    package init(_ position: ReadPosition, serial: Int) { (self.position, self.serial) = (position, serial) }
}

package typealias Checkpoints = [TopicPartition: Checkpoint]
