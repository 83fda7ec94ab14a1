package import Vocabulary

/// The entries of one append to one log, which refer to the caller's bytes.
package struct JournalAppend {
    /// The batches for one segment. See `JournalEntry`.
    package struct Entry {
        let offsets: Range<Offset>
        let segment: Offset
        let position: Int64
        let byteCount: Int
        /// Indexes into the append's `pieces`.
        package let pieces: Range<Int>

        package init(
            offsets: Range<Offset>, segment: Offset, position: Int64, byteCount: Int, pieces: Range<Int>
        ) {
            (self.offsets, self.segment, self.position) = (offsets, segment, position)
            (self.byteCount, self.pieces) = (byteCount, pieces)
        }
    }

    var topic: String
    let partition: Int32
    let topicID: TopicID
    package var isContinuous: Bool = true
    package var entries: [Entry] = []
    package var pieces: [UnsafeRawBufferPointer] = []

    package init(to partition: TopicPartition, _ topicID: TopicID) {
        (topic, self.partition, self.topicID) = (partition.topic, partition.partition, topicID)
    }
}
