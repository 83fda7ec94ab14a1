import Journal
import Ports
import Records
import Vocabulary

/// Collects the batches of one append, and stores them with one write or copy for each segment that they touch.
/// It refers to the caller's bytes until the next `begin`.
final class SegmentWriter {
    private var written: JournalAppend
    private var staged: [BatchHeader] = []
    /// The log's end before the first staged batch.
    private var stagedFrom: Offset = 0
    private(set) var stagedBytes: Int = 0
    private(set) var writtenBytes: Int = 0
    /// Where the written batches begin.
    private(set) var boundaries: [Boundaries.Recent] = []

    init(partition: TopicPartition, topicID: TopicID) {
        written = JournalAppend(to: partition, topicID)
    }

    func begin() {
        written.pieces.removeAll(keepingCapacity: true)
        if !written.entries.isEmpty { written.entries.removeAll(keepingCapacity: true) }
        if !staged.isEmpty { staged.removeAll(keepingCapacity: staged.count <= 16) }
        boundaries.removeAll(keepingCapacity: boundaries.count <= 128)
        (stagedBytes, writtenBytes) = (0, 0)
    }

    func stage(_ header: BatchHeader, _ bytes: UnsafeRawBufferPointer, logEnd: Offset) {
        invariant(
            header.sizeInBytes == bytes.count,
            "batch size \(header.sizeInBytes) does not match buffer size \(bytes.count)")
        if staged.isEmpty { stagedFrom = logEnd }
        if !staged.isEmpty, let last = written.pieces.last,
            last.baseAddress?.advanced(by: last.count) == bytes.baseAddress
        {
            written.pieces[written.pieces.count - 1] = UnsafeRawBufferPointer(
                start: last.baseAddress, count: last.count + bytes.count)
        } else {
            written.pieces.append(bytes)
        }
        staged.append(header)
        stagedBytes += bytes.count
    }

    /// Appends the staged batches to the active segment.
    /// - Parameter budget: keeps them in the tail, which must have room. Without one, the file gets them and everything before them.
    func write(
        to segment: Segment, in store: SegmentStore, budget: TailBudget?, indexInterval: Int, now: Timestamp
    )
        throws(DiskError)
    {
        if budget == nil { try segment.tail?.flush() }
        guard let end = staged.last?.nextOffset else { return }
        let range = (written.entries.last?.pieces.upperBound ?? 0)..<written.pieces.count
        if let budget {
            segment.makeTail(in: store, budget).append(
                &written.pieces, range, byteCount: stagedBytes, at: segment.size)
        } else {
            try store.disk.write(
                written.entries.isEmpty ? written.pieces : Array(written.pieces[range]), to: segment.log,
                at: segment.size)
        }
        written.entries.append(
            .init(
                offsets: stagedFrom..<Offset(end), segment: segment.baseOffset, position: segment.size,
                byteCount: stagedBytes, pieces: range))
        for index in staged.indices {
            let header = staged[index]
            segment.note(header, at: segment.size, interval: indexInterval)
            boundaries.append(
                .init(lastOffset: header.lastOffset, baseOffset: header.baseOffset, position: segment.size))
            segment.size += Int64(header.sizeInBytes)
        }
        store.activeGrew(by: stagedBytes, now: now)
        staged.removeAll(keepingCapacity: staged.count <= 16)
        (writtenBytes, stagedBytes) = (writtenBytes + stagedBytes, 0)
    }

    func append(to journal: Journal, isContinuous: Bool, waiter: UInt64) -> UInt64? {
        written.isContinuous = isContinuous
        defer { written.entries.removeAll(keepingCapacity: true) }
        return journal.append(&written, waiter: waiter)
    }
}
