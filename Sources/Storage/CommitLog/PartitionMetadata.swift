package import Vocabulary

/// Kafka's `partition.metadata`: `version: 0` and `topic_id: ...` (KIP-516).
///
/// A third line, which Kafka and older releases ignore, tells the partitions of one topic apart.
package enum PartitionMetadata {
    private static let partitionKey: String = "partition: "

    static func encode(_ topicID: TopicID, partition: Int32?) -> [UInt8] {
        Array(
            ("version: 0\ntopic_id: \(topicID)\n" + (partition.map { "\(partitionKey)\($0)\n" } ?? "")).utf8)
    }

    /// Nil if the line is missing or incomplete.
    static func partition(in bytes: [UInt8]) -> Int32? {
        String(decoding: bytes, as: UTF8.self).split(separator: "\n", omittingEmptySubsequences: false)
            .dropLast()
            .first { $0.hasPrefix(partitionKey) }.flatMap { Int32($0.dropFirst(partitionKey.count)) }
    }

    package static func decode(_ bytes: [UInt8]) -> TopicID? {
        guard let text = String(validating: bytes, as: UTF8.self) else { return nil }
        for line in text.split(separator: "\n") where line.hasPrefix("topic_id: ") {
            return TopicID(String(line.dropFirst(10)))
        }
        return nil
    }
}
