import CommitLog
import HashTreeCollections
import Metadata
import Partitions
import Ports
package import Vocabulary

/// Lists the replicas in each log directory.
package struct LogDirectoryInventory {
    /// `remote` is nil unless the partition uses the bucket.
    package typealias Replica = (
        index: Int32, bytes: Int64, remote: (bytes: Int64, lagBytes: Int64, offsetsToDownload: Int64)?
    )

    package struct Directory {
        package let path: String
        package let isOffline: Bool
        package let isCordoned: Bool
        /// -1 if unknown.
        package let totalBytes: Int64
        package let usableBytes: Int64
        /// By name.
        package let topics: [(name: String, partitions: [Replica])]
        /// The replica that is being copied into this directory, and how many offsets the copy lacks.
        package let incoming: (id: TopicPartition, lag: Int64)?
    }

    private let loop: ControlEnvironment
    private let topics: HostedTopics
    private let mover: LogMover

    package init(loop: ControlEnvironment, topics: HostedTopics, mover: LogMover) {
        (self.loop, self.topics, self.mover) = (loop, topics, mover)
    }

    /// - Parameter wanted: the partitions by topic name. Nil: all.
    package func describe(_ wanted: [ExactText: Set<Int32>]?) -> [Directory] {
        func isWanted(_ id: TopicPartition) -> Bool {
            wanted.map { $0[id.topic.exact]?.contains(id.partition) ?? false } ?? true
        }
        let named = wanted?.keys.compactMap { loop.image.topicIDs[$0].flatMap { topics[$0] } }
        let listed = (named ?? Array(topics.all.values)).sorted { $0.name < $1.name }
        return loop.directories.enumerated().filter { !$0.element.isMetadataOnly }.map { index, entry in
            var found: [(name: String, partitions: [Replica])] = []
            for topic in listed {
                var sizes: [Replica] = []
                for case let partition? in topic.partitions
                where partition.disk === entry.disk && isWanted(partition.id) {
                    let released = mover.isMoving(partition) ? mover.current?.released : nil
                    if let bytes = partition.reader?.byteCount ?? released?.byteCount {
                        let remote = topic.config.log.tiering.map {
                            (
                                partition.tier.log?.manifest?.byteCount ?? 0, partition.tier.lagBytes,
                                $0.downloads && loop.remoteTier?.hasCheckedSegments(of: partition) == true
                                    ? partition.tier.evictedCount : -1
                            )
                        }
                        sizes.append((partition.id.partition, bytes, remote))
                    }
                }
                if !sizes.isEmpty { found.append((topic.name, sizes)) }
            }
            let move = mover.current.flatMap { $0.index == index && isWanted($0.partition.id) ? $0 : nil }
            return Directory(
                path: entry.disk.disk.absolutePath, isOffline: entry.isOffline, isCordoned: entry.isCordoned,
                totalBytes: entry.space?.total ?? -1, usableBytes: entry.space?.available ?? -1,
                topics: found,
                incoming: move.map { ($0.partition.id, $0.lag) })
        }
    }
}
