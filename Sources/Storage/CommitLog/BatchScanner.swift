import Ports
import Records
import Vocabulary

/// Walks the batches of a segment's file, reading ahead in chunks.
struct BatchScanner: ~Copyable {
    enum Found {
        case batch(BatchHeader)
        /// Exactly where the last batch ended.
        case end
        /// No whole batch stands here, and why not.
        case damaged(String)
    }

    let disk: any Disk
    let file: SegmentFile
    /// Bytes from here on are not looked at.
    let end: Int64
    /// How much was read so far.
    private(set) var bytesRead = 0
    private let chunk: Int
    private let mayWait: Bool
    private var buffer: UnsafeMutableRawBufferPointer
    private var start: Int64 = 0
    private var filled = 0

    /// Who may not wait for the disk has no time for more than that either.
    private let residentBytesMax: Int

    /// - Parameter chunk: how much to read at a time; small when one or two headers are wanted.
    /// - Parameter mayWait: false: `.wouldWait` is thrown where the page cache does not have the bytes, or it takes long.
    init(disk: any Disk, file: SegmentFile, end: Int64, chunk: Int = 8192, mayWait: Bool = true, residentBytesMax: Int = 1 << 20) {
        self.residentBytesMax = residentBytesMax
        self.disk = disk
        self.file = file
        self.end = end
        self.chunk = max(chunk, BatchHeader.byteCount)
        self.mayWait = mayWait
        buffer = .allocate(byteCount: self.chunk, alignment: 16)
    }

    deinit { buffer.deallocate() }

    /// The header of the batch at `position`, which lies whole below `end`; its records are not looked at.
    mutating func header(at position: Int64) throws(DiskError) -> Found {
        if position == end { return .end }
        guard position >= 0, end - position >= Int64(BatchHeader.byteCount) else {
            return .damaged("incomplete batch header (\(end - position) bytes)")
        }
        guard let bytes = try bytes(at: position, count: BatchHeader.byteCount) else {
            return .damaged("unexpected end of file")
        }
        do {
            let header = try BatchHeader(bytes.bytes, at: 0)
            guard Int64(header.sizeInBytes) <= end - position else {
                return .damaged("a batch of \(header.sizeInBytes) bytes extends past the end of the segment")
            }
            guard header.baseOffset >= 0, header.lastOffsetDelta >= 0 else {
                return .damaged("invalid base offset \(header.baseOffset) or last offset delta \(header.lastOffsetDelta)")
            }
            return .batch(header)
        } catch {
            return .damaged("\(error)")
        }
    }

    /// The same, with the checksum over all of the batch.
    mutating func checkedHeader(at position: Int64) throws(DiskError) -> Found {
        let found = try header(at: position)
        guard case .batch(let header) = found else { return found }
        guard let bytes = try bytes(at: position, count: header.sizeInBytes) else {
            return .damaged("unexpected end of file")
        }
        return batchChecksumHolds(bytes, header: header) ? found : .damaged("batch checksum mismatch")
    }

    /// Exactly `count` bytes, valid until the next call; nil when the file ends before.
    mutating func bytes(at position: Int64, count: Int) throws(DiskError) -> UnsafeRawBufferPointer? {
        if position < start || position + Int64(count) > start + Int64(filled) {
            if count > buffer.count {
                buffer.deallocate()
                buffer = .allocate(byteCount: max(count, chunk), alignment: 16)
            }
            let wanted = Int(min(Int64(max(count, chunk)), end - position))
            let room = UnsafeMutableRawBufferPointer(rebasing: buffer[..<wanted])
            filled = 0
            start = position
            bytesRead += wanted
            if mayWait || bytesRead <= residentBytesMax { filled = try file.read(at: position, into: room, disk, mayWait: mayWait) }
            guard count <= filled else {
                if mayWait { return nil }
                throw DiskError(.wouldWait, "read", disk.name)
            }
        }
        let from = Int(position - start)
        return UnsafeRawBufferPointer(rebasing: buffer[from..<from + count])
    }
}
