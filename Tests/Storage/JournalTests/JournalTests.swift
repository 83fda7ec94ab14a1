import Ports
import SimulatedDisk
import Testing
import Vocabulary

@testable import Journal

private let id = UUID128(high: 11, low: 12)
private let path = "journal"

/// A journal on a disk of its own, written to and read back.
private struct Bench {
    let disk = SimulatedDisk()
    let journal: Journal

    init(bytesMax: Int64 = 64 << 12, initialBytesMax: Int64 = .max) throws {
        journal = try Journal.begin(disk, path, id: id, settings: Journal.Settings(bytesMax: bytesMax, initialBytesMax: initialBytesMax))
    }

    /// - Returns: the number of the write that will hold it.
    func append(_ offset: Int64, bytes count: Int = 100, partition: Int32 = 0, waiter: UInt64 = 1) -> UInt64? {
        let bytes = [UInt8](repeating: UInt8(truncatingIfNeeded: offset), count: count)
        return bytes.withUnsafeBytes { raw in
            var append = JournalAppend(to: TopicPartition(topic: "orders", partition: partition), TopicID(high: 1, low: 2))
            append.pieces = [raw]
            append.entries = [
                .init(offsets: Offset(offset)..<Offset(offset + 1), segment: 0, position: offset * Int64(count), byteCount: count, pieces: 0..<1)
            ]
            return journal.append(&append, waiter: waiter)
        }
    }

    /// Writes all there is to write, and has it on the disk.
    @discardableResult
    func write(now: Instant? = nil) throws -> [(upTo: UInt64, waiting: UInt64)] {
        var ended: [(upTo: UInt64, waiting: UInt64)] = []
        while let (write, ticket) = journal.nextWrite(now: now) {
            try disk.write([write.bytes], to: write.file, at: write.position)
            try disk.sync(.file(write.file))
            ended.append(journal.ended(ticket, now: now))
        }
        try grow()
        return ended
    }

    /// Someone synced the files: all but the last write may go.
    func release() throws {
        guard let (write, ticket) = journal.release(journal.mark()) else { return }
        try disk.write([write.bytes], to: write.file, at: write.position)
        try disk.sync(.file(write.file))
        _ = journal.ended(ticket)
    }

    func grow() throws {
        while let growth = journal.nextGrowth() {
            try disk.write([growth.bytes], to: growth.file, at: growth.position)
            journal.grew(by: growth)
        }
    }

    /// Offsets of all entries, in their order, as a start after a crash finds them.
    func read() throws -> (offsets: [Int64], damagedWrites: UInt64) {
        let file = try disk.open(path, .existing)
        defer { disk.close(file) }
        var reader = try #require(try JournalReader(disk, file))
        defer { reader.close() }
        var offsets: [Int64] = []
        while try reader.readWrite({ entry, _, bytes throws(DiskError) in
            offsets.append(entry.offsets.lowerBound.value)
            #expect(bytes.allSatisfy { $0 == UInt8(truncatingIfNeeded: entry.offsets.lowerBound.value) })
        }) {}
        return (offsets, reader.damagedWrites)
    }

    /// Where the write with that number begins.
    func position(of number: UInt64) throws -> Int {
        let file = try disk.open(path, .existing)
        defer { disk.close(file) }
        let bytes = try disk.readBytes(file, at: 0, count: Int(try disk.size(file)))
        let found = stride(from: Int(JournalFormat.firstWrite), to: bytes.count, by: JournalFormat.blockBytes).first { at in
            bytes.withUnsafeBytes { JournalFormat.writeHeader(in: UnsafeRawBufferPointer(rebasing: $0[at...]), of: id)?.number == number }
        }
        return try #require(found)
    }
}

struct JournalTests {
    @Test func `what comes while a write is under way goes with the next`() throws {
        let bench = try Bench()
        #expect(bench.append(0, waiter: 1) == 1)
        let (first, ticket) = try #require(bench.journal.nextWrite())
        #expect(bench.append(1, waiter: 2) == 2)
        #expect(bench.append(2, waiter: 4) == 2)
        #expect(bench.journal.nextWrite() == nil, "little waits: it is gathered")
        try bench.disk.write([first.bytes], to: first.file, at: first.position)
        #expect(bench.journal.ended(ticket) == (1, 1))
        #expect(try bench.write().map(\.waiting) == [6])
        #expect(try bench.read().offsets == [0, 1, 2])
    }

    @Test func `much goes at once, beside others, and counts when those before it are done`() throws {
        let bench = try Bench(bytesMax: 1 << 20)
        try bench.grow()
        var writes: [(write: DurableWrite, ticket: Journal.Ticket)] = []
        for offset in 0..<6 {
            _ = bench.append(Int64(offset), bytes: 13 << 10, waiter: 1 << UInt64(offset))
            if let next = bench.journal.nextWrite() { writes.append(next) }
        }
        #expect(writes.count == JournalFormat.writesAtOnce)
        #expect(bench.journal.ended(writes[1].ticket) == (0, 0))
        #expect(bench.journal.ended(writes[0].ticket) == (2, 3))
        #expect(bench.journal.ended(writes[2].ticket) == (3, 4))
    }

    @Test func `space that was reserved before the buffer grew is still written`() {
        let buffer = JournalBuffer()
        let spaces = [1000, 100_000, 500_000].map(buffer.reserve)
        for (index, space) in spaces.enumerated().reversed() {
            #expect(!buffer.isFilled)
            space.initializeMemory(as: UInt8.self, repeating: UInt8(index + 1))
            buffer.endReservation()
        }
        #expect(buffer.isFilled)
        let bytes = buffer.finish(number: 1, entriesBefore: 0, id: id, fileSize: 0).dropFirst(JournalFormat.writeHeaderBytes)
        let expected = spaces.enumerated().flatMap { [UInt8](repeating: UInt8($0.offset + 1), count: $0.element.count) }
        #expect(withExtendedLifetime(buffer) { Array(bytes.prefix(expected.count)) == expected })
    }

    @Test func `appends from several threads are all written, whole and in each thread's order`() async throws {
        let bench = try Bench(bytesMax: 64 << 20)
        try bench.grow()
        try await withThrowingTaskGroup { group in
            for thread in 0..<4 as Range<Int64> {
                group.addTask {
                    for index in 0..<60 as Range<Int64> {
                        #expect(bench.append(1000 * thread + index, bytes: Int(index) * 500) != nil)
                        try bench.write()
                    }
                }
            }
            try await group.waitForAll()
        }
        #expect(bench.journal.nextWrite() == nil)
        let offsets = try bench.read().offsets
        for thread in 0..<4 as Range<Int64> {
            #expect(offsets.filter { $0 / 1000 == thread } == Array(1000 * thread..<1000 * thread + 60))
        }
    }

    @Test func `the file grows by little more than it holds`() throws {
        let bench = try Bench(bytesMax: 256 << 20)
        try bench.grow()
        let before = try bench.disk.sizeOf(path)
        for offset in 0..<8 {
            _ = bench.append(Int64(offset), bytes: 1 << 20)
            try bench.write()
        }
        #expect((8 << 20...12 << 20).contains(try bench.disk.sizeOf(path) - before))
    }

    @Test(arguments: [true, false]) func `a round is due before the journal is full, also after an early one`(growthKeepsUp: Bool) throws {
        let bench = try Bench(bytesMax: 256 << 20)
        try bench.grow()
        var offset: Int64 = 0
        func append() throws {
            try #require(bench.append(offset, bytes: 1 << 20) != nil)
            offset += 1
            let (write, ticket) = try #require(bench.journal.nextWrite())
            _ = bench.journal.ended(ticket)
            while growthKeepsUp, let growth = bench.journal.nextGrowth() { bench.journal.grew(by: growth) }
            #expect(write.bytes.count > 1 << 20)
        }
        for _ in 0..<13 { try append() }
        try bench.release()
        while !bench.journal.takeRoundDue(mayGrow: true) { try append() }
        #expect(growthKeepsUp ? offset > 128 : offset < 32)
    }

    @Test(arguments: [(1, 512 << 10), (200, 256 << 10)] as [(Int64, Int64)])
    func `only a high throughput raises the size limit`(intervalMs: Int64, size: Int64) throws {
        let bench = try Bench(bytesMax: 512 << 10, initialBytesMax: 256 << 10)
        try bench.grow()
        var first: Int64 = 0
        for offset in 0..<110 as Range<Int64> {
            try #require(bench.append(offset, bytes: 20_000) != nil)
            try bench.write(now: Instant(nanoseconds: 0).adding(milliseconds: offset * intervalMs))
            guard bench.journal.takeRoundDue(mayGrow: true) else { continue }
            try bench.release()
            first = offset
        }
        #expect(try bench.disk.sizeOf(path) == size)
        #expect(try bench.read().offsets == Array(first..<110))
    }

    @Test func `a round stops pausing long before the journal is full`() throws {
        let bench = try Bench()
        func append() throws {
            try #require(bench.append(0) != nil)
            try bench.write()
        }
        while !bench.journal.takeRoundDue(mayGrow: true) { try append() }
        #expect(bench.journal.isRoundAhead(progress: 0.1))
        for _ in 0..<4 { try append() }
        #expect(!bench.journal.isRoundAhead(progress: 0.4) && bench.journal.isRoundAhead(progress: 0.6))
        for _ in 0..<4 { try append() }
        #expect(!bench.journal.isRoundAhead(progress: 1))
    }

    @Test func `it is gone round, and never over what is needed`() throws {
        let bench = try Bench()
        var offset: Int64 = 0
        for round in 0..<40 {
            let start = offset
            while bench.append(offset, bytes: 3000) != nil {
                offset += 1
                try bench.write()
            }
            #expect(offset > start, "round \(round)")
            let found = try bench.read().offsets
            #expect(found.suffix(Int(offset - start)) == Array(start..<offset)[...])
            try bench.release()
            #expect(try bench.read().offsets == [offset - 1])
        }
        #expect(try bench.disk.sizeOf(path) == 64 << 12)
    }

    @Test func `a write that was cut off was never waited for to its end`() throws {
        let bench = try Bench()
        for offset in 0..<5 {
            _ = bench.append(Int64(offset))
            try bench.write()
        }
        bench.disk.corrupt(path, at: try bench.position(of: 5) + 100)
        #expect(try bench.read() == ([0, 1, 2, 3], 0))
        // Behind it are some that had begun when it had not ended.
        bench.disk.corrupt(path, at: try bench.position(of: 2) + 100)
        #expect(try bench.read() == ([0], 0))
    }

    @Test(arguments: [0, 30, 100]) func `damage to what was on the disk is told, and the rest is read`(place: Int) throws {
        let bench = try Bench()
        for offset in 0..<12 {
            _ = bench.append(Int64(offset))
            try bench.write()
        }
        bench.disk.corrupt(path, at: try bench.position(of: 3) + place)
        #expect(try bench.read() == ([0, 1] + Array(3..<12), 1))
    }

    @Test func `another journal's writes are none`() throws {
        let bench = try Bench()
        for offset in 0..<3 {
            _ = bench.append(Int64(offset))
            try bench.write()
        }
        let next = try Journal.begin(bench.disk, path, id: UUID128(high: 5, low: 5), settings: Journal.Settings(bytesMax: 64 << 12))
        #expect(next.id != id)
        #expect(try bench.read().offsets == [])
    }

    @Test(arguments: [0, 4096]) func `one of the two blocks that tell where it begins may rot`(place: Int) throws {
        let bench = try Bench()
        for offset in 0..<8 {
            _ = bench.append(Int64(offset))
            try bench.write()
            if offset == 3 || offset == 5 {
                try bench.release()
            }
        }
        #expect(try bench.read().offsets == [5, 6, 7])
        bench.disk.corrupt(path, at: place)
        #expect(try bench.read().offsets == [5, 6, 7])
    }
}

@Test func `a burst that exceeds one write takes as many as may be in flight`() throws {
    let bench = try Bench()
    try bench.grow()
    #expect((0..<6).map { bench.append($0, bytes: 20_000) } == [1, 2, 3, 4, 5, nil])
    try bench.write()
    #expect(try bench.read().offsets == [0, 1, 2, 3, 4])
}

@Test func `a reused buffer pads each write with zeros`() {
    let buffer = JournalBuffer()
    var random = SeededGenerator(seed: 1)
    for _ in 0..<300 {
        let count = [Int.random(in: 1...9000, using: &random), Int.random(in: 4000...4096, using: &random)].randomElement(using: &random)!
        buffer.reserve(count).initializeMemory(as: UInt8.self, repeating: 0xFF)
        buffer.endReservation()
        let padding = Array(buffer.finish(number: 1, entriesBefore: 0, id: .zero, fileSize: -1)[buffer.count...])
        let zeros = padding.count < JournalFormat.sizeStampBytes ? padding.count : padding.count - JournalFormat.sizeStampBytes
        #expect(padding.starts(with: repeatElement(0, count: zeros)))
        buffer.clear()
    }
}
