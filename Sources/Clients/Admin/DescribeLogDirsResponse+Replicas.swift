package import Messages
package import Vocabulary

/// As in Kafka, the response does not say whether an offline directory is cordoned.
extension DescribeLogDirsResponse {
    package var acceptsReplicas: Bool { results.contains { $0.errorCode == 0 && !$0.isCordoned } }

    package var isCordoned: Bool { !acceptsReplicas && results.contains(where: \.isCordoned) }

    /// Without the copies that are moving between directories.
    package var replicas: [(place: TopicPartition, replica: DescribeLogDirsPartition)] {
        results.flatMap(\.topics).flatMap { topic in
            topic.partitions.filter { !$0.isFutureKey }.map {
                (TopicPartition(topic: topic.name, partition: $0.partitionIndex), $0)
            }
        }
    }
}
