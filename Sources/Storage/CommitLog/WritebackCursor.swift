package import Ports
import Vocabulary

/// Follows a log's active segment, to tell when enough is in the page cache to be worth a write to the disk.
package struct WritebackCursor: Sendable {
    private static let dueBytesMin: Int64 = 32 << 10
    private static let pageBytes: Int64 = 4096

    private var file: FileID?
    private var written: Int64 = 0
    private var writtenBack: Int64 = 0

    package init() {}

    package var isDue: Bool { written - writtenBack >= Self.dueBytesMin }

    /// - Returns: whether the file has changed since the last call.
    @discardableResult
    package mutating func advance(in reader: LogReader?) -> Bool {
        guard let (active, size) = reader?.activeSegment else {
            self = WritebackCursor()
            return false
        }
        let end = min(size, active.tail?.unwrittenFrom ?? size)
        defer { (file, written) = (active.id, end) }
        if active.id != file { writtenBack = 0 }
        return active.id != file || end != written
    }

    /// Leaves out the last page, which the next append would dirty again.
    package mutating func take() -> (file: FileID, range: Range<Int64>)? {
        guard isDue, let file else { return nil }
        let end = written / Self.pageBytes * Self.pageBytes
        return (file, exchange(&writtenBack, with: end)..<end)
    }
}
