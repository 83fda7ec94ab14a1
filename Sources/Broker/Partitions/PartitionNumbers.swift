import CommitLog
import HashTreeCollections
package import Vocabulary

/// What is told of a partition to whoever collects numbers.
package struct PartitionNumbers: Sendable {
    package let id: TopicPartition
    package let start: Offset
    /// Behind the last committed record.
    package let end: Offset
    package let logBytes: Int64
}

extension Topology {
    /// By name, as many as are wanted.
    package func ledPartitions(atMost countMax: Int) -> [PartitionNumbers] {
        var found: [PartitionNumbers] = []
        for topic in byName.values.sorted(by: { $0.name < $1.name }) {
            for case let partition? in topic.partitions where partition.isLed {
                if found.count == countMax { return found }
                guard let reader = partition.reader else { continue }
                found.append(
                    PartitionNumbers(id: partition.id, start: partition.tier.logStart, end: partition.highWatermark, logBytes: reader.byteCount))
            }
        }
        return found
    }
}
