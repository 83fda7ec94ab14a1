import Vocabulary

/// The lag of a consumer group in one partition.
struct GroupLag: Sendable, Equatable {
    let group: String
    let topic: String
    let partition: Int32
    /// Nil if the group has no committed offset, so that the whole log is unread.
    let committed: Offset?
    /// The unread records below the high watermark.
    var records: Int64
    /// When the first of them was written; nil if there are none, or if it is unknown.
    var nextRecord: Timestamp?
}
