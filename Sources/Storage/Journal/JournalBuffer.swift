import Glibc
import Synchronization
import Vocabulary

/// One write in the making: whole blocks of memory, as writes past the page cache want them.
///
/// Space is reserved under the journal's lock, and filled outside it. Reservations do not overlap, and the buffer is finished only
/// after the last one has ended.
final class JournalBuffer: @unchecked Sendable {
    private static let smallBytesMax: Int = 256 << 10
    private static let hugePageBytes: Int = 2 << 20

    private var memory: UnsafeMutableRawBufferPointer
    private(set) var count = JournalFormat.writeHeaderBytes
    /// Memory that the buffer has outgrown. Other threads may still be filling it, so `finish` moves its bytes.
    private var outgrown: [(memory: UnsafeMutableRawBufferPointer, count: Int)] = []
    private let openReservations = Atomic(0)
    /// Consecutive writes that a sixteenth of the memory would have held.
    private var smallWrites = 0
    /// The zeros of the last write's padding. A write of a similar size leaves most of them in place.
    private var zeros: Range<Int> = 0..<0

    init() { memory = Self.allocate(64 << 10) }

    deinit {
        memory.deallocate()
        for old in outgrown { old.memory.deallocate() }
    }

    var isEmpty: Bool { count == JournalFormat.writeHeaderBytes }
    var isFilled: Bool { openReservations.load(ordering: .sequentiallyConsistent) == 0 }
    /// A large buffer is kept while it is needed, because new pages cost more than the copy into them.
    var isWorthKeeping: Bool { memory.count <= Self.smallBytesMax || smallWrites < 64 }

    /// A large buffer gets huge pages, which the kernel pins at once, and passes to the device in one piece.
    private static func allocate(_ count: Int) -> UnsafeMutableRawBufferPointer {
        guard count > smallBytesMax else { return .allocate(byteCount: count, alignment: JournalFormat.blockBytes) }
        let pages = (count + hugePageBytes - 1) / hugePageBytes
        let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: pages * hugePageBytes, alignment: hugePageBytes)
        _ = madvise(memory.baseAddress, memory.count, MADV_HUGEPAGE)
        return memory
    }

    /// - Returns: memory that the caller must fill, and then call `endReservation`.
    func reserve(_ byteCount: Int) -> UnsafeMutableRawBufferPointer {
        let needed = JournalFormat.roundedUp(count + byteCount)
        if needed > memory.count {
            outgrown.append((memory, count))
            memory = Self.allocate(max(needed, 2 * memory.count))
            zeros = 0..<0
        }
        openReservations.add(1, ordering: .relaxed)
        count += byteCount
        return UnsafeMutableRawBufferPointer(rebasing: memory[count - byteCount..<count])
    }

    func endReservation() { openReservations.subtract(1, ordering: .sequentiallyConsistent) }

    private func moveOutgrownBytes() {
        var start = JournalFormat.writeHeaderBytes
        for (old, end) in outgrown {
            UnsafeMutableRawBufferPointer(rebasing: memory[start..<end]).copyMemory(from: UnsafeRawBufferPointer(rebasing: old[start..<end]))
            old.deallocate()
            start = end
        }
        outgrown = []
    }

    /// Sums it up.
    /// - Returns: whole blocks, for as long as nothing more is done with the buffer.
    func finish(number: UInt64, entriesBefore: UInt64, id: UUID128, fileSize: Int64) -> UnsafeRawBufferPointer {
        if !outgrown.isEmpty { moveOutgrownBytes() }
        smallWrites = count > memory.count / 16 ? 0 : smallWrites + 1
        let end = JournalFormat.roundedUp(count)
        let padding = count..<(end - count >= JournalFormat.sizeStampBytes ? end - JournalFormat.sizeStampBytes : end)
        let dirty = zeros.upperBound == padding.upperBound ? count..<max(count, zeros.lowerBound) : padding
        UnsafeMutableRawBufferPointer(rebasing: memory[dirty]).initializeMemory(as: UInt8.self, repeating: 0)
        zeros = padding
        if padding.upperBound < end {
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
        zeros = 0..<0
        blocks.initializeMemory(as: UInt8.self, repeating: 0)
        JournalFormat.put(tail, into: blocks)
        JournalFormat.put(tail, into: UnsafeMutableRawBufferPointer(rebasing: blocks[JournalFormat.blockBytes...]))
        JournalFormat.putSizeStamp(fileSize, tail.id, atEndOf: blocks)
        return UnsafeRawBufferPointer(blocks)
    }

    func clear() { count = JournalFormat.writeHeaderBytes }
}
