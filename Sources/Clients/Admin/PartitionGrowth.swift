import Messages
package import Vocabulary

extension AdminConnection {
    /// More partitions map keys elsewhere. In a compacted topic, a key's old partition then keeps its last value
    /// permanently, because neither a newer value nor a tombstone reaches it.
    /// - Parameters:
    ///   - places: the topic's current partitions.
    ///   - changes: of its configs, which are made together with the growth.
    /// - Returns: nil if the topic is empty or not compacted.
    package func riskOfAddingPartitions(
        to topic: String, with places: [TopicPartition], changing changes: RetentionPreview.Changes
    ) throws -> String? {
        let result: DescribeConfigsResponse.DescribeConfigsResult? = try call(
            AdminRequests.describeTopicConfigs([topic])
        ).results.first { $0.errorCode == 0 }
        let retention: TopicRetention? =
            try RetentionPreview(of: changes, at: .topic, topics: [topic], self).topics.first?.after
            ?? result.map { TopicRetention($0.configs) }
        guard retention?.compacts != false, try LogContents(of: places, self).mayHaveRecords(in: places)
        else {
            return nil
        }
        let cause: String =
            retention == nil ? "may be compacted (checking needs describe-configs on it)" : "is compacted"
        return "\(topic) has records and \(cause); with more partitions, a key's updates and tombstones "
            + "would no longer remove its old value"
    }
}
