package import Ports
import Synchronization
import Vocabulary

/// The last bytes of an active segment, which are not in its file yet. The journal or the next fsync makes them durable.
///
/// Only the log appends. Any thread may read or flush, and neither appends nor reads wait for a flush. Bytes
/// leave memory only after their write, so a reader finds each in one place or the other.
package final class SegmentTail: Sendable {
    package static let blockBytes: Int = 4096
    /// Limits the write that an append or an fsync may have to make first.
    static let bytesMax: Int = 2 << 20

    /// Below the size from which malloc maps new pages.
    private static let chunkBytesMax: Int = 64 << 10

    /// Its memory lasts as long as a tail or a `Loan` refers to it.
    fileprivate final class Chunk {
        let memory: UnsafeMutableRawPointer
        /// In the file.
        let range: Range<Int64>

        init(_ range: Range<Int64>) {
            self.range = range
            memory = .allocate(byteCount: range.count, alignment: 16)
        }

        deinit { memory.deallocate() }
    }

    /// Bytes of tails that a reader uses in place. They stay valid until `end`, even if they are flushed meanwhile.
    package struct Loan {
        package fileprivate(set) var pieces: [UnsafeRawBufferPointer] = []
        fileprivate var chunks: [Chunk] = []

        package init() {}

        package mutating func end() {
            pieces.removeAll(keepingCapacity: true)
            chunks.removeAll(keepingCapacity: true)
        }
    }

    private struct State: @unchecked Sendable {
        /// Consecutive, and each a whole number of blocks.
        var chunks: [Chunk] = []
        var unwritten: Range<Int64> = 0..<0

        func forEachPiece(of range: Range<Int64>, _ body: (UnsafeMutableRawBufferPointer, Chunk) -> Void) {
            var (at, index) = (range.lowerBound, chunks.count - 1)
            if index > 0, chunks[index].range.lowerBound > at {
                index = chunks.partitionPoint { $0.range.upperBound > range.lowerBound }
            }
            while at < range.upperBound {
                let chunk = chunks[index]
                let end = min(range.upperBound, chunk.range.upperBound)
                body(
                    UnsafeMutableRawBufferPointer(
                        start: chunk.memory + Int(at - chunk.range.lowerBound), count: Int(end - at)), chunk)
                (at, index) = (end, index + 1)
            }
        }

        /// Grows by at least a quarter if the budget allows, so that few appends allocate.
        mutating func allocate(upTo end: Int64, _ budget: TailBudget) {
            while case let start = chunks.last?.range.upperBound ?? unwritten.lowerBound, start < end {
                let needed = (Int(end - start) + blockBytes - 1) / blockBytes * blockBytes
                let ahead = Int(start - unwritten.lowerBound) / 4 / blockBytes * blockBytes
                let count = min(ahead > needed && budget.hasRoom(for: ahead) ? ahead : needed, chunkBytesMax)
                budget.reserve(count)
                chunks.append(Chunk(start..<start + Int64(count)))
            }
        }

        mutating func keep(_ range: Range<Int64>, _ budget: TailBudget) {
            var freed = 0
            chunks.removeAll { chunk in
                guard range.isEmpty || chunk.range.upperBound <= range.lowerBound else { return false }
                freed += chunk.range.count
                return true
            }
            budget.release(freed)
            unwritten = range
        }
    }

    private let disk: any Disk
    private let file: FileID
    private let budget: TailBudget
    private let state: Mutex<State> = Mutex(State())
    /// Held during a write and while chunks are freed. Taken before `state`.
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
    func append(
        _ pieces: inout [UnsafeRawBufferPointer], _ range: Range<Int>, byteCount: Int, at position: Int64
    ) {
        state.withLock { state in
            if state.unwritten.isEmpty { state.unwritten = position..<position }
            invariant(
                position == state.unwritten.upperBound, "an append at \(position) does not continue the tail")
            state.allocate(upTo: position + Int64(byteCount), budget)
            var end = position
            for index in range {
                nonisolated(unsafe) let piece = pieces[index]
                var copied = 0
                state.forEachPiece(of: end..<end + Int64(piece.count)) { target, _ in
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
            state.forEachPiece(of: start..<end) { source, _ in
                UnsafeMutableRawBufferPointer(rebasing: buffer[at...]).copyMemory(
                    from: UnsafeRawBufferPointer(source))
                at += source.count
            }
            return Int(start - position)
        }
    }

    /// Adds the range to the loan, if all of it is in memory.
    package func lend(_ range: Range<Int64>, to loan: inout Loan) -> Bool {
        nonisolated(unsafe) var taken = exchange(&loan, with: Loan())
        defer { loan = taken }
        return state.withLock { state in
            guard state.unwritten.clamped(to: range) == range else { return false }
            state.forEachPiece(of: range) { piece, chunk in
                taken.pieces.append(UnsafeRawBufferPointer(piece))
                taken.chunks.append(chunk)
            }
            return true
        }
    }

    /// Writes the bytes before `end` to the file, without an fsync. After an error they stay in memory.
    package func flush(upTo end: Int64 = .max) throws(DiskError) {
        if unwrittenFrom == nil { return }
        try writeLock.withLock { _ throws(DiskError) in
            nonisolated(unsafe) var pieces: [UnsafeRawBufferPointer] = []
            let taken = state.withLock { state in
                let taken = state.unwritten.clamped(to: 0..<end)
                pieces.reserveCapacity(state.chunks.count)
                state.forEachPiece(of: taken) { piece, _ in pieces.append(UnsafeRawBufferPointer(piece)) }
                return taken
            }
            if taken.isEmpty { return }
            do throws(DiskError) { try disk.write(pieces, to: file, at: taken.lowerBound) } catch {
                hasFailed.store(true, ordering: .relaxed)
                throw error
            }
            state.withLock { $0.keep(taken.upperBound..<$0.unwritten.upperBound, budget) }
        }
    }

    /// Drops the bytes from `position` on. Waits for a write in progress, which may include them.
    package func discard(from position: Int64 = 0) {
        writeLock.withLock { _ in state.withLock { $0.keep($0.unwritten.clamped(to: 0..<position), budget) } }
    }

    // MARK: - Scheduling

    /// Call after an append.
    /// - Returns: true if the caller must arrange a `flush`, which `unschedule` must precede.
    package func schedule() -> Bool {
        !isScheduled.load(ordering: .sequentiallyConsistent)
            && !isScheduled.exchange(true, ordering: .sequentiallyConsistent)
    }

    package func unschedule() { isScheduled.store(false, ordering: .sequentiallyConsistent) }

    /// Whether a flush has failed since the last call. An fsync may then have been unable to begin.
    package func takeFailure() -> Bool { hasFailed.exchange(false, ordering: .relaxed) }
}
