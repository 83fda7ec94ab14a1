package import Ports
package import Vocabulary

/// Reads a journal as a crash left it, from the oldest write that is needed to the last one that was whole.
///
/// One that is not whole is where the crash came, and nobody counted on those behind it; unless there is one that was begun when this was on
/// the disk: then it is damaged. What a damaged one held may still lie in the partitions' files.
package struct JournalReader {
    package let id: UUID128
    /// How many writes were damaged, though they had been on the disk.
    package private(set) var damagedWrites: UInt64 = 0
    package private(set) var bytesRead: Int64 = 0

    private let disk: any Disk
    private let file: FileID
    private let end: Int64
    private var next: UInt64
    private var position: Int64
    /// End of the last write read that has room for a size stamp.
    private var lastStampEnd = JournalFormat.firstWrite
    private var memory = UnsafeMutableRawBufferPointer.allocate(byteCount: 64 << 10, alignment: JournalFormat.blockBytes)

    /// - Returns: nil when the file does not tell whose it is.
    package init?(_ disk: any Disk, _ file: FileID) throws(DiskError) {
        self.disk = disk
        self.file = file
        end = try disk.size(file)
        let blocks = try disk.readBytes(file, at: 0, count: Int(JournalFormat.firstWrite))
        let tails = [0, JournalFormat.blockBytes].compactMap { at in
            at > blocks.count ? nil : blocks.withUnsafeBytes { JournalFormat.tail(in: UnsafeRawBufferPointer(rebasing: $0[at...])) }
        }
        guard let tail = tails.max(by: { $0.serial < $1.serial }) else {
            memory.deallocate()
            return nil
        }
        id = tail.id
        next = tail.write
        position = tail.position
    }

    /// To be called when it is done with.
    package func close() { memory.deallocate() }

    /// Calls `body` for each entry of the next write, in order.
    /// - Returns: false when there was none.
    package mutating func readWrite(
        _ body: (_ entry: JournalEntry, _ number: UInt64, _ bytes: UnsafeRawBufferPointer) throws(DiskError) -> Void
    ) throws(DiskError) -> Bool {
        guard let (header, bytes) = try find() else { return false }
        next = header.number + 1
        position += Int64(JournalFormat.roundedUp(header.byteCount))
        if JournalFormat.roundedUp(header.byteCount) - header.byteCount >= JournalFormat.sizeStampBytes { lastStampEnd = position }
        var at = JournalFormat.writeHeaderBytes
        var number = header.entriesBefore
        while at < bytes.count {
            guard let entry = JournalFormat.entry(in: bytes, at: &at) else { invariantFailed("a journal write with a valid checksum has a malformed entry") }
            try body(entry, number, UnsafeRawBufferPointer(rebasing: bytes[at..<at + entry.byteCount]))
            at += entry.byteCount
            number += 1
        }
        return true
    }

    /// Whether the file is shorter than it durably was. Call after the last write has been read.
    package func isShortened() throws(DiskError) -> Bool {
        if position > end { return true }
        let count = JournalFormat.sizeStampBytes
        for stampEnd in [JournalFormat.firstWrite, lastStampEnd] {
            let bytes = try disk.readBytes(file, at: stampEnd - Int64(count), count: count)
            if let size = bytes.withUnsafeBytes({ JournalFormat.sizeStamp(in: $0, of: id) }), size > end { return true }
        }
        return false
    }

    private mutating func find() throws(DiskError) -> (JournalFormat.WriteHeader, UnsafeRawBufferPointer)? {
        for place in [position, JournalFormat.firstWrite] {
            if let found = try write(at: place), found.0.number == next {
                position = place
                return found
            }
        }
        return try findLater()
    }

    /// So far behind a damaged write the next is looked for: some of the largest.
    private static let searchBytes: Int64 = 16 << 20

    /// Where writes behind the next one lie, if they prove that it was on the disk: then the first of them that is whole.
    private mutating func findLater() throws(DiskError) -> (JournalFormat.WriteHeader, UnsafeRawBufferPointer)? {
        var later: [UInt64: Int64] = [:]
        for start in Set([position, JournalFormat.firstWrite]) { try search(from: start, &later) }
        while let last = later.keys.max(), last >= next + UInt64(JournalFormat.writesAtOnce) {
            damagedWrites += 1
            next += 1
            guard let place = later.removeValue(forKey: next), let found = try write(at: place) else { continue }
            position = place
            return found
        }
        return nil
    }

    private mutating func search(from start: Int64, _ later: inout [UInt64: Int64]) throws(DiskError) {
        let block = JournalFormat.blockBytes
        let limit = min(end, start + Self.searchBytes)
        var at = start
        while at < limit {
            let got = try disk.read(file, at: at, into: memory)
            bytesRead += Int64(got)
            for start in stride(from: 0, to: got, by: block) {
                let bytes = UnsafeRawBufferPointer(rebasing: memory[start..<got])
                guard let header = JournalFormat.writeHeader(in: bytes, of: id), header.number > next,
                    header.number - next <= UInt64(end) / UInt64(block)  // There is no room for more.
                else { continue }
                later[header.number] = at + Int64(start)
            }
            if got < block { break }
            at += Int64(got / block * block)
        }
    }

    /// The write there; nil unless it is whole.
    private mutating func write(at place: Int64) throws(DiskError) -> (JournalFormat.WriteHeader, UnsafeRawBufferPointer)? {
        guard place + Int64(JournalFormat.blockBytes) <= end else { return nil }
        var got = try disk.read(file, at: place, into: UnsafeMutableRawBufferPointer(rebasing: memory[..<JournalFormat.blockBytes]))
        bytesRead += Int64(got)
        guard let header = JournalFormat.writeHeader(in: UnsafeRawBufferPointer(rebasing: memory[..<got]), of: id),
            place + Int64(header.byteCount) <= end
        else { return nil }
        if header.byteCount > got {
            makeRoom(for: header.byteCount)
            let rest = UnsafeMutableRawBufferPointer(rebasing: memory[got..<header.byteCount])
            let more = try disk.read(file, at: place + Int64(got), into: rest)
            bytesRead += Int64(more)
            got += more
        }
        guard got >= header.byteCount else { return nil }
        let bytes = UnsafeRawBufferPointer(rebasing: memory[..<header.byteCount])
        let content = UnsafeRawBufferPointer(rebasing: bytes[JournalFormat.writeHeaderBytes...])
        return JournalFormat.checksum(content) == header.checksum ? (header, bytes) : nil
    }

    private mutating func makeRoom(for count: Int) {
        guard count > memory.count else { return }
        let larger = UnsafeMutableRawBufferPointer.allocate(
            byteCount: max(JournalFormat.roundedUp(count), 2 * memory.count), alignment: JournalFormat.blockBytes)
        larger.copyMemory(from: UnsafeRawBufferPointer(memory))
        memory.deallocate()
        memory = larger
    }
}
