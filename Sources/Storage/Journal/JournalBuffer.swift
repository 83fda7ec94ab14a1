import Vocabulary

/// One write in the making: whole blocks of memory, as writes past the page cache want them.
///
/// Safe to pass between threads because one has it at a time: the journal's lock guards it while it is filled, and nobody changes it under way.
final class JournalBuffer: @unchecked Sendable {
    private var memory: UnsafeMutableRawBufferPointer
    private(set) var count = JournalFormat.writeHeaderBytes

    init() { memory = Self.allocate(64 << 10) }

    deinit { memory.deallocate() }

    var isEmpty: Bool { count == JournalFormat.writeHeaderBytes }
    /// One that had to grow for a rush is given back.
    var isWorthKeeping: Bool { memory.count <= 1 << 20 }

    private static func allocate(_ count: Int) -> UnsafeMutableRawBufferPointer {
        .allocate(byteCount: count, alignment: JournalFormat.blockBytes)
    }

    func append(_ entry: JournalEntry, _ pieces: ArraySlice<UnsafeRawBufferPointer>) {
        makeRoom(for: JournalFormat.byteCount(of: entry))
        count += JournalFormat.put(entry, into: UnsafeMutableRawBufferPointer(rebasing: memory[count...]))
        let end = count + entry.byteCount
        for piece in pieces where !piece.isEmpty {
            memory.baseAddress!.advanced(by: count).copyMemory(from: piece.baseAddress!, byteCount: piece.count)
            count += piece.count
        }
        invariant(count == end, "journal entry size mismatch: expected \(entry.byteCount) bytes, copied \(count - end + entry.byteCount)")
    }

    private func makeRoom(for more: Int) {
        let needed = JournalFormat.roundedUp(count + more)
        guard needed > memory.count else { return }
        let larger = Self.allocate(max(needed, 2 * memory.count))
        larger.copyMemory(from: UnsafeRawBufferPointer(rebasing: memory[..<count]))
        memory.deallocate()
        memory = larger
    }

    /// Sums it up.
    /// - Returns: whole blocks, for as long as nothing more is done with the buffer.
    func finish(number: UInt64, entriesBefore: UInt64, id: UUID128, fileSize: Int64) -> UnsafeRawBufferPointer {
        let end = JournalFormat.roundedUp(count)
        UnsafeMutableRawBufferPointer(rebasing: memory[count..<end]).initializeMemory(as: UInt8.self, repeating: 0)
        if end - count >= JournalFormat.sizeStampBytes {
            JournalFormat.putSizeStamp(fileSize, id, atEndOf: UnsafeMutableRawBufferPointer(rebasing: memory[..<end]))
        }
        let content = UnsafeRawBufferPointer(rebasing: memory[JournalFormat.writeHeaderBytes..<count])
        let header = JournalFormat.WriteHeader(
            number: number, entriesBefore: entriesBefore, byteCount: count, checksum: JournalFormat.checksum(content))
        JournalFormat.put(header, id, into: memory)
        return UnsafeRawBufferPointer(rebasing: memory[..<end])
    }

    /// The file's first blocks, which both tell where the tail is: one may rot.
    func fill(with tail: JournalFormat.Tail, fileSize: Int64) -> UnsafeRawBufferPointer {
        let blocks = UnsafeMutableRawBufferPointer(rebasing: memory[..<Int(JournalFormat.firstWrite)])
        blocks.initializeMemory(as: UInt8.self, repeating: 0)
        JournalFormat.put(tail, into: blocks)
        JournalFormat.put(tail, into: UnsafeMutableRawBufferPointer(rebasing: blocks[JournalFormat.blockBytes...]))
        JournalFormat.putSizeStamp(fileSize, tail.id, atEndOf: blocks)
        return UnsafeRawBufferPointer(blocks)
    }

    func clear() { count = JournalFormat.writeHeaderBytes }
}
