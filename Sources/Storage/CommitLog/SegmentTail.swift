package import Ports
import Synchronization
import Vocabulary

/// The last bytes of an active segment, which are not in its file yet. The journal makes them durable.
///
/// Only the log appends. Any thread may read or flush, and neither appends nor reads wait for a flush. Bytes
/// leave memory only after their write, so a reader finds each in one place or the other.
package final class SegmentTail: Sendable {
    static let blockBytes: Int = 4096
    /// Limits the write that an append or an fsync may have to make first.
    static let bytesMax: Int = 2 << 20

    private struct State: @unchecked Sendable {
        var blocks: [UnsafeMutableRawPointer] = []
        /// The file position of the first block.
        var origin: Int64 = 0
        var unwritten: Range<Int64> = 0..<0

        func forEachPiece(of range: Range<Int64>, _ body: (UnsafeMutableRawBufferPointer) -> Void) {
            var (at, end) = (Int(range.lowerBound - origin), Int(range.upperBound - origin))
            while at < end {
                let count = min(end - at, blockBytes - at % blockBytes)
                body(
                    UnsafeMutableRawBufferPointer(
                        start: blocks[at / blockBytes] + at % blockBytes, count: count))
                at += count
            }
        }

        mutating func keep(_ range: Range<Int64>, _ budget: TailBudget) {
            let count = range.isEmpty ? blocks.count : Int(range.lowerBound - origin) / blockBytes
            for block in blocks[..<count] { block.deallocate() }
            blocks.removeFirst(count)
            budget.release(count * blockBytes)
            (origin, unwritten) = (origin + Int64(count * blockBytes), range)
        }
    }

    private let disk: any Disk
    private let file: FileID
    private let budget: TailBudget
    private let state: Mutex<State> = Mutex(State())
    /// Held during a write and while blocks are freed. Taken before `state`.
    private let writeLock: Mutex<Void> = Mutex(())
    private let isScheduled: Atomic<Bool> = Atomic(false)
    private let hasFailed: Atomic<Bool> = Atomic(false)

    init(disk: any Disk, file: FileID, budget: TailBudget) {
        (self.disk, self.file, self.budget) = (disk, file, budget)
    }

    deinit { discard() }

    /// Where the file ends. Nil if it has everything.
    package var unwrittenFrom: Int64? { state.withLock { $0.unwritten.first } }

    /// Copies the pieces, which have `byteCount` bytes in all.
    func append(_ pieces: ArraySlice<UnsafeRawBufferPointer>, byteCount: Int, at position: Int64) {
        nonisolated(unsafe) let pieces = pieces
        state.withLock { state in
            if state.unwritten.isEmpty { (state.origin, state.unwritten) = (position, position..<position) }
            invariant(
                position == state.unwritten.upperBound, "an append at \(position) does not continue the tail")
            let needed = Int(position - state.origin) + byteCount
            let missing = max(0, (needed + Self.blockBytes - 1) / Self.blockBytes - state.blocks.count)
            if missing > 0 { budget.reserve(missing * Self.blockBytes) }
            for _ in 0..<missing { state.blocks.append(.allocate(byteCount: Self.blockBytes, alignment: 16)) }
            var end = position
            for piece in pieces {
                var copied = 0
                state.forEachPiece(of: end..<end + Int64(piece.count)) { target in
                    target.copyMemory(
                        from: UnsafeRawBufferPointer(rebasing: piece[copied..<copied + target.count]))
                    copied += target.count
                }
                end += Int64(piece.count)
            }
            state.unwritten = state.unwritten.lowerBound..<end
        }
    }

    /// Fills the part of `buffer` that is in memory, which is always its end.
    /// - Returns: how many leading bytes the caller must read from the file.
    package func copy(at position: Int64, into buffer: UnsafeMutableRawBufferPointer) -> Int {
        nonisolated(unsafe) let buffer = buffer
        return state.withLock { state in
            let end = position + Int64(buffer.count)
            guard state.unwritten.contains(end - 1) else { return buffer.count }
            let start = max(position, state.unwritten.lowerBound)
            var at = Int(start - position)
            state.forEachPiece(of: start..<end) { source in
                UnsafeMutableRawBufferPointer(rebasing: buffer[at...]).copyMemory(
                    from: UnsafeRawBufferPointer(source))
                at += source.count
            }
            return Int(start - position)
        }
    }

    /// Writes everything to the file, without an fsync. After an error the bytes stay in memory.
    package func flush() throws(DiskError) {
        if unwrittenFrom == nil { return }
        try writeLock.withLock { _ throws(DiskError) in
            let taken = state.withLock { $0 }
            if taken.unwritten.isEmpty { return }
            var pieces: [UnsafeRawBufferPointer] = []
            pieces.reserveCapacity(taken.blocks.count)
            taken.forEachPiece(of: taken.unwritten) { pieces.append(UnsafeRawBufferPointer($0)) }
            do throws(DiskError) { try disk.write(pieces, to: file, at: taken.unwritten.lowerBound) } catch {
                hasFailed.store(true, ordering: .relaxed)
                throw error
            }
            state.withLock { $0.keep(taken.unwritten.upperBound..<$0.unwritten.upperBound, budget) }
        }
    }

    /// Drops the bytes from `position` on. Waits for a write in progress, which may include them.
    package func discard(from position: Int64 = 0) {
        writeLock.withLock { _ in state.withLock { $0.keep($0.unwritten.clamped(to: 0..<position), budget) } }
    }

    // MARK: - Scheduling

    /// Call after an append.
    /// - Returns: true if the caller must arrange a `flush`, which `unschedule` must precede.
    package func schedule() -> Bool { !isScheduled.exchange(true, ordering: .sequentiallyConsistent) }

    package func unschedule() { isScheduled.store(false, ordering: .sequentiallyConsistent) }

    /// Whether a flush has failed since the last call. An fsync may then have been unable to begin.
    package func takeFailure() -> Bool { hasFailed.exchange(false, ordering: .relaxed) }
}
