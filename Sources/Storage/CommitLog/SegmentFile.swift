package import Ports

/// Reads a segment's bytes from its file and its tail.
package struct SegmentFile: Equatable, Sendable {
    package let id: FileID
    package let tail: SegmentTail?

    package init(_ id: FileID, tail: SegmentTail? = nil) { (self.id, self.tail) = (id, tail) }

    package static func == (a: SegmentFile, b: SegmentFile) -> Bool { a.id == b.id }

    /// Like `Disk.read`, or without `mayWait` like `Disk.readResident`. The range must lie within the segment.
    package func read(
        at position: Int64, into buffer: UnsafeMutableRawBufferPointer, _ disk: any Disk, mayWait: Bool = true
    )
        throws(DiskError) -> Int
    {
        let missing = tail?.copy(at: position, into: buffer) ?? buffer.count
        if missing == 0 { return buffer.count }
        let rest = UnsafeMutableRawBufferPointer(rebasing: buffer[..<missing])
        let count =
            mayWait
            ? try disk.read(id, at: position, into: rest)
            : try disk.readResident(id, at: position, into: rest)
        return count == missing ? buffer.count : count
    }

    package func readBytes(at position: Int64, count: Int, _ disk: any Disk) throws(DiskError) -> [UInt8] {
        var failure: DiskError?
        let bytes = [UInt8](unsafeUninitializedCapacity: count) { buffer, filled in
            let target = UnsafeMutableRawBufferPointer(start: buffer.baseAddress, count: count)
            do throws(DiskError) { filled = try read(at: position, into: target, disk) } catch {
                failure = error
            }
        }
        if let failure { throw failure }
        return bytes
    }
}
