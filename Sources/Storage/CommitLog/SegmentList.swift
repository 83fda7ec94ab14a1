import Ports
import Records
import Vocabulary

/// A log's segments with their offset ranges. Valid until the log changes.
struct SegmentList: RandomAccessCollection {
    let disk: any Disk
    let logEnd: Offset
    private let segments: [Segment]

    init(_ store: SegmentStore, logEnd: Offset) {
        (disk, self.logEnd, segments) = (store.disk, logEnd, store.segments)
    }

    var startIndex: Int { 0 }
    var endIndex: Int { segments.count }
    subscript(index: Int) -> Segment { segments[index] }
    var active: Segment { segments[segments.count - 1] }

    /// The segment that holds `offset`, or would hold it.
    func index(for offset: Offset) -> Int {
        Swift.max(0, segments.partitionPoint(where: { $0.baseOffset > offset }) - 1)
    }

    /// `index` may be `endIndex`.
    func startOffset(at index: Int) -> Offset { index < segments.count ? segments[index].baseOffset : logEnd }
    func endOffset(at index: Int) -> Offset { startOffset(at: index + 1) }
    func endOffset(of segment: Segment) -> Offset { endOffset(at: index(for: segment.baseOffset)) }
    func view(at index: Int) -> SegmentView { segments[index].view(endOffset: endOffset(at: index)) }

    /// Of the first batch that ends at or after `offset`, in the segment that holds it.
    func header(at offset: Offset) throws(LogError) -> BatchHeader? {
        let segment = segments[index(for: offset)]
        guard let place = try batch(at: offset, in: segment) else { return nil }
        do throws(DiskError) {
            let bytes = try segment.file.readBytes(at: place.position, count: BatchHeader.byteCount, disk)
            return try? BatchHeader(bytes.span.bytes)
        } catch {
            throw .disk(error)
        }
    }

    /// The segment's first batch that ends at or after `offset`.
    func batch(at offset: Offset, in segment: Segment) throws(LogError) -> BatchPlace? {
        var search = SegmentSearch(segment.view(endOffset: endOffset(of: segment)), disk: disk)
        let found: SegmentSearch.Found
        do { found = try search.batch(at: offset) } catch { throw .disk(error) }
        switch found {
        case .batch(let place): return place
        case .nothing: return nil
        case .damaged(let position, let detail):
            throw .corrupted(path: segment.path, offset: offset, position: position, detail: detail)
        }
    }
}
