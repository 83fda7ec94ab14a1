import Records
import Vocabulary

/// A mirror log takes only mirrored batches, and each only at its own offset. Because that is decided under the log's
/// lock, a retry or a second mirror process cannot duplicate or misplace a record.
///
/// - Parameter next: the offset that the batch would get.
/// - Returns: nil if the batch is to be appended.
func mirrorOutcome(of item: AppendItem, next: Int64, isMirror: Bool, partition: TopicPartition)
    -> AppendOutcome?
{
    guard isMirror else { return .refused(.invalidRequest, "Topic \(partition.topic) is not a mirror") }
    // The transaction has no records here, and its marker would take an offset that belongs to the source.
    if item.marker != nil { return .duplicate(base: Offset(next - 1), timestamp: .none) }
    guard item.header.isMirrored else {
        return .refused(
            .policyViolation,
            "Topic \(partition.topic) is a read-only mirror. To make it writable, run: needletail mirror promote"
        )
    }
    if item.header.baseOffset == next { return nil }
    return .refused(
        .offsetOutOfRange, "The next offset of \(partition) is \(next), not \(item.header.baseOffset)")
}
