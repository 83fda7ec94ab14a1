import Ports
package import Vocabulary

extension Log {
    /// What `reader` locates, with the looks into the files that it takes.
    package func read(
        from: Offset, maxBytes: Int, bound: Offset, minOneBatch: Bool
    ) throws(LogError) -> LogSlice? {
        try reader.read(from: from, maxBytes: maxBytes, bound: bound, minOneBatch: minOneBatch)
    }

    package func byteCount(from: Offset, bound: Offset) -> Int { reader.byteCount(from: from, bound: bound) }

    @_optimize(none)
    package func offset(atOrAfter timestamp: Timestamp, bound: Offset) throws(LogError) -> TimestampedOffset?
    {
        var lookUp = reader.timeLookUp(atOrAfter: timestamp, bound: bound)
        return try lookUp.finish()
    }

    @_optimize(none)
    package func maxTimestamp(bound: Offset? = nil) throws(LogError) -> TimestampedOffset? {
        var lookUp = reader.maxTimestampLookUp(bound: bound ?? endOffset)
        return try lookUp.finish()
    }

    /// The first batch of the segment that ends at or behind `offset`; nil when there is none.
    func place(of offset: Offset, in segment: Segment) throws(LogError) -> BatchPlace? {
        let index = segmentIndex(for: segment.baseOffset)
        let view = segment.view(endOffset: endOffset(ofSegment: index))
        let found: SegmentSearch.Found
        do throws(DiskError) {
            var search = SegmentSearch(view, disk: disk)
            found = try search.batch(at: offset)
        } catch {
            throw .disk(error)
        }
        switch found {
        case .batch(let place): return place
        case .nothing: return nil
        case .damaged(let position, let detail):
            throw .corrupted(path: segment.path, offset: offset, position: position, detail: detail)
        }
    }
}
