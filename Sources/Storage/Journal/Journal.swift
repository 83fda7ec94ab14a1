package import Ports
import Synchronization
package import Vocabulary

/// What makes the records of a log directory's partitions durable: one file that takes what was appended to any of them since the last
/// write, with one write that is on the disk when it returns. The partitions' own files have the same bytes, and are synced late.
///
/// Nobody waits in here. Who appends is told the number of the write that will hold it; `nextWrite` says what is to be written now, and
/// `ended` who waited for it. A write goes at once where none is under way. What comes meanwhile goes together with the next; `GroupCommit`
/// decides when that is enough to overlap with the writes in flight.
///
/// The file is used as a ring. What its partitions' files have for good is let go of with `release`; where that does not come in time, `append`
/// refuses, and the caller syncs the files instead.
package final class Journal: Sendable {
    package struct Settings: Sendable {
        /// The file never grows beyond this. Also what recovery reads at most.
        let bytesMax: Int64
        /// The limit until the throughput needs more.
        let initialBytesMax: Int64
        /// It begins with this, and grows by it ahead of need.
        let stepBytes: Int
        /// One write holds no more.
        let writeBytesMax: Int

        package init(bytesMax: Int64, initialBytesMax: Int64 = .max) {
            let block = Int64(JournalFormat.blockBytes)
            self.bytesMax = max(64, bytesMax / block) * block
            self.initialBytesMax = max(64, min(bytesMax, initialBytesMax) / block) * block
            stepBytes = Int(min(1 << 20, self.initialBytesMax / 16 / block * block))
            writeBytesMax = Int(min(4 << 20, self.initialBytesMax / 8))
        }
    }

    /// A write up to which everything may go, once the files have it.
    package struct Mark: Sendable {
        let write: UInt64
        let position: Int64
    }

    package let disk: any Disk
    package let id: UUID128
    private let file: FileID
    private let settings: Settings
    private let state: Mutex<State>
    /// What `state` has to do, for callers to check without the lock.
    private let due = Atomic<UInt8>(Due.space.rawValue)

    private struct Due: OptionSet {
        let rawValue: UInt8
        static let write = Due(rawValue: 1)
        /// Growth or a round of fsyncs.
        static let space = Due(rawValue: 2)
    }

    private struct State {
        var ring: JournalRing
        var size: JournalSize
        /// What waits for the next write, whose number this is.
        var filling = JournalBuffer()
        var number: UInt64 = 1
        /// Entries taken so far, and in the writes before this one.
        var entries: UInt64 = 0
        var entriesBefore: UInt64 = 0
        /// Who waits for it, a bit for each.
        var waiting: UInt64 = 0
        /// In the order in which they began.
        var underWay: [UnderWay] = []
        /// All writes up to this one are on the disk.
        var durable: UInt64 = 0
        var spares: [JournalBuffer] = []
        var isGrowing = false
        /// For want of room. It stays as large as it is.
        var cannotGrow = false
        /// The last write that was taken.
        var last: Mark?
        var tailSerial: UInt64
        /// Bytes that went to the files alone since the last round: recovery reads them too.
        var besides: Int64 = 0
        var isRoundUnderWay = false
        /// The size of which half was in use when the round began.
        var roundSize: Int64 = 0
        /// How many of `underWay` are not started.
        var unstarted = 0
        var groupCommit = GroupCommit()
        var writtenBytes: Int64 = 0
        var isAbandoned = false

        var isFillingDue: Bool {
            !isAbandoned && !filling.isEmpty && underWay.count < JournalFormat.writesAtOnce
                && (underWay.isEmpty || filling.count >= groupCommit.thresholdBytes(besides: underWay.count))
        }

        func isGrowthDue(_ settings: Settings) -> Bool {
            // Just ahead of the writes, so that the zeros cost no more bandwidth than the records.
            let wanted = min(size.bytes, ring.next + 16 * Int64(settings.stepBytes))
            return !isGrowing && !cannotGrow && ring.end < wanted
        }

        func isRoundDue(size: Int64) -> Bool {
            !isAbandoned && !isRoundUnderWay && (ring.neededBytes >= (ring.wrappedSize ?? size) / 2 || besides >= self.size.bytes / 2)
        }

        /// Closes the filling buffer, and gives it its place in the file.
        mutating func seal() {
            let position = ring.take(JournalFormat.roundedUp(filling.count))
            last = Mark(write: number, position: position)
            underWay.append(
                UnderWay(
                    number: number, waiting: waiting, buffer: filling, entriesBefore: entriesBefore, position: position, fileSize: ring.end,
                    overlaps: !underWay.isEmpty))
            number += 1
            unstarted += 1
            entriesBefore = entries
            waiting = 0
            filling = spares.popLast() ?? JournalBuffer()
        }

        mutating func keep(_ buffer: JournalBuffer) {
            buffer.clear()
            if spares.count < JournalFormat.writesAtOnce, buffer.isWorthKeeping { spares.append(buffer) }
        }
    }

    private struct UnderWay {
        let number: UInt64
        let waiting: UInt64
        let buffer: JournalBuffer
        let entriesBefore: UInt64
        let position: Int64
        let fileSize: Int64
        let overlaps: Bool
        /// False while an `append` still copies into the buffer. Its caller then starts the write.
        var isStarted = false
        var isDone = false
    }

    /// A write that `nextWrite` asked for.
    package struct Ticket: Sendable {
        fileprivate enum Kind { case entries(number: UInt64, start: Instant?), tail(Mark, JournalBuffer) }
        fileprivate let kind: Kind
    }

    private init(disk: any Disk, file: FileID, id: UUID128, settings: Settings, end: Int64, tailSerial: UInt64) {
        self.disk = disk
        self.file = file
        self.id = id
        self.settings = settings
        let size = JournalSize(bytes: settings.initialBytesMax, bytesMax: settings.bytesMax)
        state = Mutex(State(ring: JournalRing(end: end), size: size, tailSerial: tailSerial))
    }

    /// Begins a journal with nothing in it, in the file of the one before if there is one. Waits for the disk.
    package static func begin(
        _ disk: any Disk, _ path: String, id: UUID128, settings: Settings
    ) throws(DiskError) -> Journal {
        let file = try disk.open(path, .create)
        do throws(DiskError) {
            let block = Int64(JournalFormat.blockBytes)
            var end = try disk.size(file) / block * block
            // Pages whose write-back failed in an earlier process must not be reused.
            disk.discardWriteErrors(of: file)
            disk.dropCache(file, in: 0..<end)
            if end > settings.initialBytesMax {
                try disk.truncate(file, to: settings.initialBytesMax)
                end = settings.initialBytesMax
            }
            if end < settings.stepBytes {
                try disk.write([Zeros.bytes(settings.stepBytes)], to: file, at: 0)
                end = Int64(settings.stepBytes)
            }
            let tail = JournalFormat.Tail(id: id, serial: 1, write: 1, position: JournalFormat.firstWrite)
            let buffer = JournalBuffer()
            defer { withExtendedLifetime(buffer) {} }
            try disk.write([buffer.fill(with: tail, fileSize: end)], to: file, at: 0)
            try disk.sync(.file(file))
            try disk.sync(.directory(""))
            return Journal(disk: disk, file: file, id: id, settings: settings, end: end, tailSerial: 1)
        } catch {
            disk.close(file)
            throw error
        }
    }

    /// Every change of the state goes through here, which keeps `due` current.
    private func update<Result: Sendable>(_ body: (inout State) -> Result) -> Result {
        state.withLock { state in
            let result = body(&state)
            var now: Due = state.unstarted > 0 || state.isFillingDue ? .write : []
            if state.isGrowthDue(settings) || state.isRoundDue(size: state.cannotGrow ? state.ring.end : state.size.bytes) {
                now.insert(.space)
            }
            let waiting: Int = state.isAbandoned ? 0 : state.underWay.reduce(state.filling.count) { $0 + $1.buffer.count }
            undurable.store(waiting, ordering: .relaxed)
            if now.rawValue != due.load(ordering: .relaxed) { due.store(now.rawValue, ordering: .sequentiallyConsistent) }
            return result
        }
    }

    private let undurable: Atomic<Int> = Atomic(0)

    /// What it has taken and not written yet.
    package var undurableBytes: Int { undurable.load(ordering: .relaxed) }
    package var writtenBytes: Int64 { state.withLock { $0.writtenBytes } }

    private func isDue(_ work: Due) -> Bool { Due(rawValue: due.load(ordering: .sequentiallyConsistent)).contains(work) }

    // MARK: - Taking entries

    /// Takes batches for the next write, all of them or none.
    ///
    /// To be called in the order in which they are appended to their partition. The caller must call `nextWrite` afterwards.
    /// - Parameters:
    ///   - append: is copied, and `inout` only to avoid retains.
    ///   - waiter: a bit of whoever wants to be told when it is durable.
    /// - Returns: the number of that write; nil where there is no room, or too little for so much.
    package func append(_ append: inout JournalAppend, waiter: UInt64) -> UInt64? {
        let (more, entries) = (JournalFormat.byteCount(of: &append), append.entries.indices)
        nonisolated(unsafe) var space = UnsafeMutableRawBufferPointer(start: nil, count: 0)
        let reserved = update { state -> (buffer: JournalBuffer, number: UInt64)? in
            if state.isAbandoned { return nil }
            // A burst can exceed one write, and a refusal would cost an fsync for each of its partitions.
            if state.filling.count + more > settings.writeBytesMax, !state.filling.isEmpty, state.underWay.count < JournalFormat.writesAtOnce {
                state.seal()
            }
            let total = state.filling.count + more
            guard total <= settings.writeBytesMax, state.ring.place(for: JournalFormat.roundedUp(total)) != nil else { return nil }
            space = state.filling.reserve(more)
            state.entries += UInt64(entries.count)
            state.waiting |= waiter
            return (state.filling, state.number)
        }
        guard let reserved else { return nil }
        for index in entries {
            let count = JournalFormat.put(entry: index, of: &append, into: space)
            space = UnsafeMutableRawBufferPointer(rebasing: space[count...])
        }
        reserved.buffer.endReservation()
        return reserved.number
    }

    /// Batches went to their files alone.
    package func went(besides byteCount: Int) {
        update { $0.besides += Int64(byteCount) }
    }

    // MARK: - Writing

    /// What is to be written now; nil when there is nothing, or enough is under way. The caller sees to it, and calls `ended`.
    /// - Parameter now: with that of `ended`, times the write for `GroupCommit`.
    package func nextWrite(now: Instant? = nil) -> (write: DurableWrite, ticket: Ticket)? {
        guard isDue(.write) else { return nil }
        let next = update { state -> UnderWay? in
            if state.isFillingDue { state.seal() }
            guard let index = state.underWay.firstIndex(where: { !$0.isStarted && $0.buffer.isFilled }) else { return nil }
            state.underWay[index].isStarted = true
            state.unstarted -= 1
            return state.underWay[index]
        }
        guard let next else { return nil }
        // Nobody else has a buffer once it is under way: it is summed up outside of the lock.
        let bytes = next.buffer.finish(number: next.number, entriesBefore: next.entriesBefore, id: id, fileSize: next.fileSize)
        return (DurableWrite(file: file, position: next.position, bytes: bytes), Ticket(kind: .entries(number: next.number, start: now)))
    }

    /// A write is on the disk.
    /// - Returns: up to which number all are, and who waited for those that were not before.
    package func ended(_ ticket: Ticket, now: Instant? = nil) -> (upTo: UInt64, waiting: UInt64) {
        update { state in
            switch ticket.kind {
            case .tail(let mark, let buffer):
                state.ring.release(to: mark.position)
                state.isRoundUnderWay = false
                state.keep(buffer)
                return (state.durable, 0)
            case .entries(let number, let start):
                guard let index = state.underWay.firstIndex(where: { $0.number == number }) else {
                    invariantFailed("journal write \(number) completed twice")
                }
                state.underWay[index].isDone = true
                if let start, let now {
                    state.groupCommit.writeEnded(after: now - start, overlapped: state.underWay[index].overlaps)
                    state.size.wrote(JournalFormat.roundedUp(state.underWay[index].buffer.count), at: now)
                }
                var waiting: UInt64 = 0
                while !state.underWay.isEmpty, state.underWay[0].isDone {
                    let first = state.underWay.removeFirst()
                    state.durable = first.number
                    state.writtenBytes += Int64(first.buffer.count)
                    waiting |= first.waiting
                    state.keep(first.buffer)
                }
                return (state.durable, waiting)
            }
        }
    }

    /// All writes up to this number are on the disk.
    package var durableWrite: UInt64 { state.withLock { $0.durable } }

    /// Takes no more entries, because its device has failed. Those that are not durable yet never will be.
    /// - Returns: false if it was abandoned before.
    package func abandon() -> Bool {
        update { state in
            state.cannotGrow = true
            return !exchange(&state.isAbandoned, with: true)
        }
    }

    package var isAbandoned: Bool { state.withLock { $0.isAbandoned } }

    // MARK: - Background I/O

    /// Whether a round of fsyncs can afford to pause: at its present rate, it ends before another eighth of the journal is used.
    /// - Parameter progress: from 0 to 1.
    package func isRoundAhead(progress: Double) -> Bool {
        state.withLock { state in
            let size = min(state.ring.wrappedSize ?? .max, state.roundSize)
            let used = max(state.ring.neededBytes - size / 2, state.besides)
            return state.isRoundUnderWay && !state.isAbandoned && Double(used) < progress * Double(size / 8)
        }
    }

    // MARK: - Room

    /// By so much it grows.
    package var stepBytes: Int64 { Int64(settings.stepBytes) }

    /// Zeros to be written behind the file's end, beside everything else; nil while it is large enough. Then: `grew`, or `cannotGrow`.
    package func nextGrowth() -> DurableWrite? {
        guard isDue(.space) else { return nil }
        return update { state in
            guard state.isGrowthDue(settings) else { return nil }
            state.isGrowing = true
            // Records queue after the zeros, so the steps are small for as long as they keep up.
            let room = state.ring.end - state.ring.next
            var step = room >= 14 * stepBytes ? JournalFormat.roundedUp(settings.stepBytes / 4) : settings.stepBytes
            // Without room, partitions fsync their segments, and on a slow device each step then queues after those.
            if room < 8 * stepBytes, state.groupCommit.isSlow { step *= 4 }
            let count = min(step, Int(state.size.bytes - state.ring.end))
            return DurableWrite(file: file, position: state.ring.end, bytes: Zeros.bytes(count))
        }
    }

    package func grew(by write: DurableWrite) {
        update { state in
            state.ring.grew(to: write.position + Int64(write.bytes.count))
            state.isGrowing = false
        }
    }

    package func cannotGrow() { update { $0.cannotGrow = true } }

    /// Whether the partitions' files should be synced now, so that there is room again before it is needed. Says so once, until what `release`
    /// wanted is done.
    package func takeRoundDue(mayGrow: Bool) -> Bool {
        guard !mayGrow || isDue(.space) else { return false }
        return update { state in
            let size = mayGrow && !state.cannotGrow ? state.size.bytes : state.ring.end
            guard state.isRoundDue(size: size) else { return false }
            state.roundSize = size
            state.isRoundUnderWay = true
            state.besides = 0
            return true
        }
    }

    /// To be taken before the files are synced; then everything up to it may go.
    package func mark() -> Mark? { state.withLock { $0.last } }

    /// Everything up to the mark, and what was appended before it was taken, is in the partitions' files for good.
    ///
    /// - Returns: the write that lets it go, for the caller to see to as above; nil when there is nothing.
    package func release(_ mark: Mark?) -> (write: DurableWrite, ticket: Ticket)? {
        let next = update { state -> (tail: JournalFormat.Tail, buffer: JournalBuffer)? in
            guard let mark else {
                state.isRoundUnderWay = false
                return nil
            }
            state.tailSerial += 1
            let tail = JournalFormat.Tail(id: id, serial: state.tailSerial, write: mark.write, position: mark.position)
            return (tail, state.spares.popLast() ?? JournalBuffer())
        }
        guard let mark, let (tail, buffer) = next else { return nil }
        let write = DurableWrite(file: file, position: 0, bytes: buffer.fill(with: tail, fileSize: state.withLock { $0.ring.end }))
        return (write, Ticket(kind: .tail(mark, buffer)))
    }

    /// Behind all entries taken so far, and before all that come.
    package var point: JournalPoint { JournalPoint(journal: id, entriesBefore: state.withLock { $0.entries }) }
}

/// Zeros for whoever wants to write them.
enum Zeros {
    nonisolated(unsafe) private static let small: UnsafeRawBufferPointer = allocate(1 << 20)
    nonisolated(unsafe) private static let large: UnsafeRawBufferPointer = allocate(4 << 20)

    private static func allocate(_ count: Int) -> UnsafeRawBufferPointer {
        let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: count, alignment: JournalFormat.blockBytes)
        memory.initializeMemory(as: UInt8.self, repeating: 0)
        return UnsafeRawBufferPointer(memory)
    }

    /// At most 4 MiB.
    static func bytes(_ wanted: Int) -> UnsafeRawBufferPointer { UnsafeRawBufferPointer(rebasing: (wanted > small.count ? large : small).prefix(wanted)) }
}
