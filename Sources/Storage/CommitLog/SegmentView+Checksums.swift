import Ports
import Records
import Vocabulary

extension SegmentView {
    private static let chunkBytes: Int = 256 << 10
    /// More takes too long for an event loop, even from the page cache.
    private static let inlineBytesMax: Int = 4 << 20

    /// The length of the intact batches at the start of a range. librdkafka verifies no checksums by default.
    /// - Parameter verified: so many bytes of whole batches are known to be intact.
    func validBytes(from place: BatchPlace, count: Int, verified: Int, _ disk: any Disk, mayWait: Bool)
        throws(DiskError) -> Int
    {
        if count <= verified { return count }
        guard mayWait || count - verified <= Self.inlineBytesMax else {
            throw DiskError(.wouldWait, "read", path)
        }
        var scanner = BatchScanner(
            disk: disk, file: file, end: place.position + Int64(count),
            chunk: min(count - verified, Self.chunkBytes), mayWait: mayWait, residentBytesMax: .max)
        var (position, nextOffset) = (place.position + Int64(verified), place.baseOffset)
        // No checksum covers the base offset. A batch after a gap counts only if the next batch fits after it.
        var gapPosition: Int64?
        while case .batch(let header) = try scanner.checkedHeader(at: position) {
            guard header.baseOffset >= nextOffset, header.nextOffset <= endOffset.value else { break }
            gapPosition = header.baseOffset > nextOffset ? position : nil
            (position, nextOffset) = (position + Int64(header.sizeInBytes), header.nextOffset)
        }
        if let gapPosition {
            var successor = BatchScanner(disk: disk, file: file, end: size, chunk: 0, mayWait: mayWait)
            if case .batch(let next) = try successor.header(at: position), next.baseOffset < nextOffset {
                position = gapPosition
            }
        }
        return Int(position - place.position)
    }
}
