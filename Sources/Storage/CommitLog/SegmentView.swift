import Ports
import Vocabulary

/// A segment as readers see it: what may be read of it, and what says where things lie.
struct SegmentView: Sendable {
    let baseOffset: Offset
    var file: SegmentFile
    let indexes: SegmentIndexes
    /// Where its offsets end, at the latest: at the next segment's, or the log's end.
    var endOffset: Offset
    /// Bytes that may be read. Behind them the log may be writing.
    var size: Int64
    /// -1 when no batch has a timestamp; nil: not known yet.
    var maxTimestamp: Int64?

    var log: FileID { file.id }
    var directory: String { indexes.directory }
    var index: OffsetIndex { indexes.offsets }
    var times: TimeIndex { indexes.times }
    var path: String { LogPaths.file(directory, baseOffset, ".log") }

    /// - Returns: false if this is the view of another segment.
    mutating func grow(to segment: Segment, endOffset: Offset) -> Bool {
        guard log == segment.log else { return false }
        if file.tail.map({ ObjectIdentifier($0) }) != segment.tail.map({ ObjectIdentifier($0) }) { file = segment.file }
        (size, self.endOffset, maxTimestamp) = (segment.size, endOffset, segment.maxTimestamp)
        return true
    }
}

extension Segment {
    func view(endOffset: Offset) -> SegmentView {
        SegmentView(
            baseOffset: baseOffset, file: file, indexes: indexes,
            endOffset: endOffset, size: size, maxTimestamp: areTimesKnown ? maxTimestamp : nil)
    }
}
