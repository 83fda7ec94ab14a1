import Ports
import Records
import Vocabulary

extension SegmentView {
    private static let chunkBytes: Int = 256 << 10
    /// More takes too long for an event loop, even from the page cache.
    private static let inlineBytesMax: Int = 4 << 20

    /// The length of the intact batches at the start of a range, and the offset after them if it is known.
    /// librdkafka verifies no checksums by default.
    /// - Parameter earlier: if it begins at the same place, its batches are not read again.
    func validBytes(
        from place: BatchPlace, count: Int, after earlier: LogSlice?, avoidsAdjacentEmpty: Bool,
        _ disk: any Disk, mayWait: Bool
    )
        throws(DiskError) -> (count: Int, end: Offset?)
    {
        var (verified, nextOffset) = (0, place.baseOffset)
        if let earlier, earlier.file == file, earlier.position == place.position,
            let end = earlier.verifiedEnd
        {
            if count <= earlier.byteCount { return (count, count == earlier.byteCount ? end : nil) }
            (verified, nextOffset) = (earlier.byteCount, end.value)
        }
        guard mayWait || count - verified <= Self.inlineBytesMax else {
            throw DiskError(.wouldWait, "read", path)
        }
        var scanner = BatchScanner(
            disk: disk, file: file, end: place.position + Int64(count),
            chunk: min(count - verified, Self.chunkBytes), mayWait: mayWait, residentBytesMax: .max)
        var position = place.position + Int64(verified)
        // No checksum covers the base offset. A batch after a gap counts only if the next batch fits after it.
        var gap: (position: Int64, offset: Int64)?
        // The earlier slice may end with an empty batch.
        var beforeEmpty: (count: Int, end: Offset?)? = verified > 0 ? (verified, Offset(nextOffset)) : nil
        while case .batch(let header) = try scanner.checkedHeader(at: position) {
            guard header.baseOffset >= nextOffset, header.nextOffset <= endOffset.value else { break }
            if avoidsAdjacentEmpty, header.recordCount == 0, position > place.position {
                if let beforeEmpty { return beforeEmpty }
                beforeEmpty = (Int(position - place.position), Offset(nextOffset))
            } else {
                beforeEmpty = nil
            }
            gap = header.baseOffset > nextOffset ? (position, nextOffset) : nil
            (position, nextOffset) = (position + Int64(header.sizeInBytes), header.nextOffset)
        }
        if let gap {
            var successor = BatchScanner(disk: disk, file: file, end: size, chunk: 0, mayWait: mayWait)
            if case .batch(let next) = try successor.header(at: position), next.baseOffset < nextOffset {
                (position, nextOffset) = gap
            }
        }
        return (Int(position - place.position), Offset(nextOffset))
    }
}
