package import CommitLog
package import Ports

/// Bytes of a segment that a response sends unchanged. The last of them may still be in the segment's tail.
package struct FileRegion {
    package let disk: any Disk
    package private(set) var position: Int64
    package private(set) var byteCount: Int
    private let source: SegmentFile

    package init(disk: any Disk, file: FileID, position: Int64, byteCount: Int) {
        (self.disk, source, self.position, self.byteCount) = (disk, SegmentFile(file), position, byteCount)
    }

    package init(_ slice: LogSlice, on disk: any Disk) {
        (self.disk, source, position, byteCount) = (disk, slice.file, slice.position, slice.byteCount)
    }

    package var file: FileID { source.id }

    /// How many leading bytes the file has. Another thread may raise it.
    package var writtenCount: Int {
        source.tail?.unwrittenFrom.map { min(byteCount, max(0, Int($0 - position))) } ?? byteCount
    }

    /// Reads the first bytes, like `SegmentFile.read`.
    package func read(into buffer: UnsafeMutableRawBufferPointer, mayWait: Bool = true) throws(DiskError)
        -> Int
    {
        try source.read(at: position, into: buffer, disk, mayWait: mayWait)
    }

    /// Adds the first `count` bytes to the loan, if they are still in the tail.
    package func lend(_ count: Int, to loan: inout SegmentTail.Loan) -> Bool {
        source.tail?.lend(position..<position + Int64(count), to: &loan) ?? false
    }

    package mutating func dropFirst(_ count: Int) {
        position += Int64(count)
        byteCount -= count
    }
}
