package import Vocabulary

/// Batches of one partition as they lie in its log: where they belong, so that they can be put there again.
package struct JournalEntry: Equatable, Sendable {
    package var partition: TopicPartition
    package var topicID: TopicID
    /// What its records have.
    package var offsets: Range<Offset>
    /// By its base offset.
    package var segment: Offset
    /// Of the first byte in the segment's file.
    package var position: Int64
    /// Zero for an entry that only records how far the segments are durable.
    package var byteCount: Int
    /// Once this is on the disk, so is all that the partition had before it.
    package var isContinuous: Bool

    package init(
        partition: TopicPartition, topicID: TopicID, offsets: Range<Offset>, segment: Offset, position: Int64, byteCount: Int,
        isContinuous: Bool
    ) {
        self.partition = partition
        self.topicID = topicID
        self.offsets = offsets
        self.segment = segment
        self.position = position
        self.byteCount = byteCount
        self.isContinuous = isContinuous
    }
}

/// A place in the order of a journal's entries.
package struct JournalPoint: Equatable, Sendable {
    package let journal: UUID128
    package let entriesBefore: UInt64

    package init(journal: UUID128, entriesBefore: UInt64) {
        self.journal = journal
        self.entriesBefore = entriesBefore
    }
}
