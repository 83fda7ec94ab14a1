package import Vocabulary

/// The lag of a consumer group in one partition.
package struct GroupLag: Sendable, Equatable {
    package let group: String
    package let topic: String
    package let partition: Int32
    /// Nil if the group has no committed offset, so that the whole log is unread.
    package let committed: Offset?
    /// The unread records below the high watermark.
    package var records: Int64
    /// When the first of them was written; nil if there are none, or if it is unknown.
    package var nextRecord: Timestamp?

    package init(group: String, topic: String, partition: Int32, committed: Offset?, records: Int64 = 0, nextRecord: Timestamp? = nil) {
        (self.group, self.topic, self.partition) = (group, topic, partition)
        (self.committed, self.records, self.nextRecord) = (committed, records, nextRecord)
    }
}
