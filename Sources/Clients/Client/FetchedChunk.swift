package import Records
package import Vocabulary

/// Record batches of one partition as a broker sent them, and which of their records were asked for.
package struct FetchedChunk: Sendable {
    package let place: TopicPartition
    /// Whole batches only.
    package let bytes: [UInt8]
    package let from: Offset
    /// Records from here on were not asked for.
    package let before: Offset?
    package let highWatermark: Offset
    /// Transactions whose records are passed over.
    package let aborted: [FetchedPartition.Aborted]

    package init(
        place: TopicPartition, bytes: [UInt8], from: Offset, before: Offset?, highWatermark: Offset, aborted: [FetchedPartition.Aborted] = []
    ) {
        self.place = place
        self.bytes = bytes
        self.from = from
        self.before = before
        self.highWatermark = highWatermark
        self.aborted = aborted
    }

    /// From a response's bytes, which may end within a batch.
    package init(place: TopicPartition, response bytes: consuming [UInt8], from: Offset, before: Offset? = nil, highWatermark: Offset = 0, aborted: [FetchedPartition.Aborted] = []) {
        var end = 0
        while let header = try? BatchHeader(bytes.span.bytes, at: end), end + header.sizeInBytes <= bytes.count {
            end += header.sizeInBytes
        }
        if end < bytes.count { bytes.removeLast(bytes.count - end) }
        self.init(place: place, bytes: bytes, from: from, before: before, highWatermark: highWatermark, aborted: aborted)
    }

    /// The offset behind all that it has.
    package var next: Offset {
        var (at, next) = (0, from)
        while let header = try? BatchHeader(bytes.span.bytes, at: at) {
            next = max(next, Offset(header.nextOffset))
            at += header.sizeInBytes
        }
        return before.map { min($0, next) } ?? next
    }

    /// One record, its parts as places in `payload`.
    package struct Record {
        package let offset: Offset
        package let timestamp: Timestamp
        package let timestampType: TimestampType
        package let leaderEpoch: Int32
        package let view: RecordView
    }

    /// Walks the records in order; control batches and what was aborted are passed over.
    /// - Parameter body: false stops the walk.
    package func forEachRecord(
        decompressedBytesMax: Int = 1 << 30, _ body: (Record, RawSpan) throws(RecordError) -> Bool
    ) throws(RecordError) {
        try RecordCursor(self, decompressedBytesMax: decompressedBytesMax).read(atMost: .max, body)
    }
}
