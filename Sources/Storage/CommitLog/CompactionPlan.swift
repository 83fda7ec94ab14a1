import Vocabulary

/// The input of one round of compaction, taken under the log's lock.
package struct CompactionPlan: Sendable {
    /// In rising order of urgency.
    package enum Reason: Comparable, Sendable {
        case dirtyRatio(Double)
        /// `max.compaction.lag.ms` or `delete.retention.ms` has passed, or the last round ran out of memory.
        case deadline
        /// Only rewrite the empty batches that have a codec.
        case repair
    }

    package let reason: Reason
    /// Not empty.
    let segments: [SegmentView]
    /// Of all segments: a transaction may end after the compacted ones.
    let abortedIndexes: [AbortedIndex]
    /// Records from here on have not been compared with earlier ones.
    let dirtyFrom: Offset
    let producers: [Int64: (epoch: Int16, lastOffset: Int64?)]
    let limit: RemovalLimit
    let config: LogConfig
    let topicPartition: TopicPartition
    let truncationCount: Int

    var end: Offset { segments[segments.count - 1].endOffset }
}
