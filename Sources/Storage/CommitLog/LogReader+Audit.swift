import Ports
import Records
package import Vocabulary

/// Finds the damage that a consumer of the whole log would not notice. Both calls block.
extension LogReader {
    /// The offsets without a batch, in about `maxBytes` from `start` on. A copied log can have them inside a segment.
    /// - Returns: also where the next call begins.
    package func gaps(from start: Offset, maxBytes: Int) throws(LogError) -> ([Range<Offset>], end: Offset) {
        let end = endOffset
        let bytes = try segmentBatches(from: start, maxBytes: maxBytes, bound: end).bytes
        if bytes.isEmpty { return (start < end ? [start..<end] : [], end) }
        var (next, position, gaps) = (start, 0, [Range<Offset>]())
        while position < bytes.count {
            guard let header = try? BatchHeader(bytes.span.bytes, at: position),
                header.sizeInBytes <= bytes.count - position, header.baseOffset < end.value,
                header.nextOffset > next.value, header.nextOffset <= end.value
            else {
                throw .corrupted(path: disk.name, offset: next, position: 0, detail: "invalid batch header")
            }
            if header.baseOffset > next.value { gaps.append(next..<Offset(header.baseOffset)) }
            (next, position) = (Offset(header.nextOffset), position + header.sizeInBytes)
        }
        return (gaps, next)
    }

    /// The offset of the first recent batch that is corrupt in its file.
    package func corruptOffsetInTail() throws(LogError) -> Offset? {
        var (next, aborts) = (tailStart, AbortedIndexCheck())
        let end = endOffset
        while next < end {
            switch try check(from: next, upTo: end, maxBytes: 1 << 20, &aborts) {
            case .sound(let reached, _), .corruptAbortedIndex(_, let reached): next = max(reached, next + 1)
            case .damaged(let damage, _): return damage.offset
            }
        }
        return nil
    }
}
