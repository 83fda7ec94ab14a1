import Ports
import Records
import SimulatedDisk
import Synchronization
import TestSeeds
import Testing
import Vocabulary

@testable import CommitLog

struct LogReaderTests {
    private func lookUp(
        _ log: Log, from: Offset, maxBytes: Int = 1 << 20, bound: Offset? = nil
    ) throws -> LogLookUp {
        let located = try log.reader.locate(
            from: from, maxBytes: maxBytes, bound: bound ?? log.endOffset, minOneBatch: true)
        guard case .lookUp(let lookUp) = located else {
            Issue.record("offset \(from) was located without a look into the files")
            throw LogError.stale
        }
        return lookUp
    }

    @Test func `a read to the end of the log is located in memory, and one that more records follow is checked`() throws {
        let disk = SimulatedDisk()
        let log = try makeLog(disk) { $0.segmentBytes = 1000 }
        for _ in 0..<100 { try log.append(batch(size: 100)) }
        try #require(log.segmentCount > 10)
        disk.resetCounts()
        guard case .slice(let slice) = try log.reader.locate(from: 98, maxBytes: 400, bound: 100, minOneBatch: true) else {
            Issue.record("the last batches needed a lookup")
            return
        }
        #expect(slice.firstOffset == 98 && slice.byteCount == 2 * header(batch(size: 100)).sizeInBytes)
        #expect(DiskOperation.allCases.allSatisfy { disk.count($0) == 0 })
        #expect(try lookUp(log, from: 90).run(mayWait: true)?.firstOffset == 90)
    }

    /// Whatever the log does, readers are answered while the disk works, and what they see was written whole.
    @Test func `no lock of a reader is held while the disk works, and no half burst is shown`() throws {
        let disk = WatchedDisk()
        var config = LogConfig()
        config.segmentBytes = 2000
        config.indexIntervalBytes = 300
        let log = try Log.create(
            disk: disk, topicPartition: partition, topicID: topicID, config: config, now: 0)
        let ends = Mutex<Set<Offset>>([0])
        let looks = Atomic(0)
        let reader = log.reader
        disk.watch { _ in
            // Were a lock held, this would never return.
            let end = reader.endOffset
            looks.add(1, ordering: .relaxed)
            #expect(ends.withLock { $0.contains(end) }, "\(end) was shown")
            for from in [reader.startOffset, end + -1] where from >= 0 {
                _ = try? reader.locate(from: from, maxBytes: 500, bound: end, minOneBatch: true)
            }
        }
        for round in 0..<40 {
            ends.withLock { $0 = [log.endOffset, log.endOffset + 30] }
            if round % 5 == 4 { disk.disk.fail(.write, with: .noSpace, after: round % 4) }
            let before = log.endOffset
            let result = Result { try log.append(all: (0..<30).map { _ in batch(size: 100) }, epoch: LeaderEpoch(Int32(round / 3))) }
            #expect(log.endOffset == ((try? result.get()) == nil ? before : before + 30))
            #expect(reader.endOffset == log.endOffset)
            if round % 20 == 4 { #expect(disk.disk.hasFailed) }
            disk.disk.clearFaults()
            ends.withLock { $0 = [log.endOffset, log.endOffset + -10] }
            if round % 7 == 6 { try log.truncate(to: log.endOffset + -10, now: 0) }
            if round % 9 == 8 { try log.deleteRecords(before: log.endOffset + -25, now: 0) }
            #expect(reader.history.epochs == log.epochs)
            try log.syncAll(checkpoint: round % 2 == 0)
        }
        disk.watch(nil)
        #expect(looks.load(ordering: .relaxed) > 1000)
        #expect(reader.startOffset == log.startOffset)
        #expect(try log.headers().map(\.baseOffset) == Array(log.startOffset.value..<log.endOffset.value))
    }

    @Test func `who cannot wait for the disk is told so, and has the same answer from where one can`() throws
    {
        let disk = SimulatedDisk()
        var log = try makeLog(disk) { $0.segmentBytes = 20_000 }
        for _ in 0..<600 { try log.append(batch(size: 100)) }
        try log.close()
        log = try openLog(disk, from: 600, clean: true, config: log.config).0
        disk.setColdReads(percent: 50, seed: 7)
        var (waited, answered) = (0, 0)
        for offset in stride(from: 0, to: 600, by: 3) as StrideTo<Int64> {
            let question = try lookUp(log, from: Offset(offset), maxBytes: 3000)
            let expected = try #require(try question.run(mayWait: true))
            #expect(expected.firstOffset.value == offset)
            do {
                #expect(try question.run(mayWait: false) == expected)
                answered += 1
            } catch LogError.disk(let error) {
                #expect(error.reason == .wouldWait)
                waited += 1
            }
        }
        #expect(waited > 20)
        #expect(answered > 20)
    }

    @Test(arguments: someSeeds(of: 0..<8 as Range<UInt64>))
    func `with a damaged index every batch is found, and the log makes it anew`(seed: UInt64) throws {
        var generator = SeededGenerator(seed: seed)
        let disk = SimulatedDisk()
        var log = try makeLog(disk) { $0.segmentBytes = 40_000 }
        for _ in 0..<600 { try log.append(batch(2, size: 50)) }
        try log.close()
        let name = path(0, ".index")
        let sound = try #require(disk.bytes(of: name))
        try #require(sound.count > 32)
        var damaged = sound
        for _ in 0..<Int.random(in: 1...20, using: &generator) {
            damaged[Int.random(in: damaged.indices, using: &generator)] = .random(
                in: 0...255, using: &generator)
        }
        if seed % 4 == 3 { damaged.removeLast(Int.random(in: 1...20, using: &generator)) }
        disk.setBytes(damaged, of: name)
        log = try openLog(disk, from: 1200, clean: true, config: log.config).0
        let end = log.segments[1].baseOffset
        for offset in 0..<end.value {
            let slice = try log.read(from: Offset(offset), maxBytes: 100, bound: end, minOneBatch: true)
            #expect(slice?.firstOffset.value == offset / 2 * 2)
        }
        let wasNoticed = log.segments[0].index.isDamaged
        _ = try log.applyRetention(now: 0, highWatermark: 1200)
        #expect(!log.segments[0].index.isDamaged)
        #expect((!wasNoticed || disk.bytes(of: name) == sound) as Bool)
        #expect(wasNoticed || seed != 0)
    }

    @Test func `a look-up in a log that is cut meanwhile is stale, and so is one in a deleted segment`()
        throws
    {
        let disk = SimulatedDisk()
        let log = try makeLog(disk) {
            $0.segmentBytes = 10_000
            $0.fileDeleteDelayMs = 0
        }
        for _ in 0..<400 { try log.append(batch(size: 100)) }
        try #require(log.segments[1].baseOffset < 200)
        let early = try lookUp(log, from: 3)
        let late = try lookUp(log, from: 200)
        try log.deleteRecords(before: 150, now: 0)
        _ = try log.removeDeletedFiles(now: 1)
        #expect(throws: LogError.stale) { try early.run(mayWait: true) }
        #expect(try late.run(mayWait: true)?.firstOffset == 200)
        try log.truncate(to: 210, now: 0)
        for _ in 0..<100 { try log.append(batch(size: 100), epoch: 1) }
        #expect(throws: LogError.stale) { try late.run(mayWait: true) }
        #expect(throws: LogError.stale) { try late.run(mayWait: false) }
        #expect(try log.read(from: 200, maxBytes: 5000, bound: 300, minOneBatch: true)?.firstOffset == 200)
        let last = try lookUp(log, from: 160)
        try log.close()
        #expect(throws: LogError.stale) { try last.run(mayWait: true) }
        #expect(throws: LogError.stale) { try lookUp(log, from: 160) }
    }

    /// At a batch's border, at a segment's, and with all of the log gone.
    @Test(arguments: [0, 1, 17, 18, 40, 59] as [Int64])
    func `a slice never turns into bytes of another history`(cut: Int64) throws {
        let disk = SimulatedDisk()
        let log = try makeLog(disk) { $0.segmentBytes = 3000 }
        for _ in 0..<60 { try log.append(batch(size: 100)) }
        let borders = log.segments.map(\.baseOffset.value)
        for (epoch, cut) in [(1, cut), (2, borders[2])] as [(LeaderEpoch, Int64)] {
            let slices = try (0..<log.endOffset.value).map {
                try #require(
                    try log.read(from: Offset($0), maxBytes: 1 << 20, bound: log.endOffset, minOneBatch: true)
                )
            }
            let before = try slices.map { try log.bytes(of: $0) }
            try log.truncate(to: Offset(cut), now: 0)
            for _ in 0..<80 { try log.append(batch(size: 100), epoch: epoch) }
            for (slice, old) in zip(slices, before) {
                let now = (try? log.bytes(of: slice)) ?? []
                #expect(old.starts(with: now))
            }
        }
    }

    /// Threads that read while another writes, cuts and deletes: every slice begins where it was asked to, and holds sound batches.
    @Test func `many readers beside a busy writer`() async throws {
        let disk = SimulatedDisk()
        let log = try makeLog(disk) {
            $0.segmentBytes = 5000
            $0.indexIntervalBytes = 200
            $0.fileDeleteDelayMs = 0
        }
        try log.append(batch(size: 100))
        let reader = log.reader
        let flag = Flag()
        let slices = await withTaskGroup(of: Int.self) { group in
            for worker in 0..<3 {
                group.addTask {
                    var generator = SeededGenerator(seed: UInt64(worker))
                    var count = 0
                    while !flag.isSet.load(ordering: .relaxed) || count == 0 {
                        if Self.readsSomething(reader, disk, &generator) { count += 1 }
                        await Task.yield()  // There may be fewer threads than readers.
                    }
                    return count
                }
            }
            group.addTask {
                defer { flag.isSet.store(true, ordering: .relaxed) }
                do {
                    for round in 0..<1000 {
                        try log.append(
                            batch(size: 100), batch(size: 60), epoch: LeaderEpoch(Int32(round / 50)))
                        if round % 50 == 49 { try log.truncate(to: log.endOffset + -20, now: 0) }
                        if round % 70 == 69 { try log.deleteRecords(before: log.endOffset + -60, now: 0) }
                        if round % 100 == 99 { _ = try log.removeDeletedFiles(now: 1) }
                        await Task.yield()
                    }
                } catch {
                    Issue.record(error)
                }
                return 0
            }
            return await group.reduce(0, +)
        }
        #expect(slices > 3)
        #expect(reader.endOffset == log.endOffset)
    }

    private final class Flag: Sendable { let isSet = Atomic(false) }

    private static func readsSomething(
        _ reader: LogReader, _ disk: SimulatedDisk, _ generator: inout SeededGenerator
    ) -> Bool {
        let (start, end) = (reader.startOffset, reader.endOffset)
        guard start < end else { return false }
        let from = Offset(Int64.random(in: start.value..<end.value, using: &generator))
        do {
            let slice: LogSlice
            switch try reader.locate(from: from, maxBytes: 1000, bound: end, minOneBatch: true) {
            case .nothing: return false
            case .slice(let found): slice = found
            case .lookUp(let lookUp):
                guard let found = try lookUp.run(mayWait: true) else { return false }
                slice = found
            }
            #expect(slice.firstOffset == from)
            var bytes = try slice.readBytes(from: disk)
            // Cut under us: what is left is sound all the same.
            var expected = from.value
            while let header = bytes.withUnsafeBytes({ try? BatchHeader($0.bytes, at: 0) }),
                header.sizeInBytes <= bytes.count
            {
                #expect(header.baseOffset == expected)
                #expect(bytes.withUnsafeBytes { batchChecksumHolds($0, header: header) })
                expected = header.nextOffset
                bytes.removeFirst(header.sizeInBytes)
            }
        } catch LogError.stale {
        } catch LogError.offsetOutOfRange {
        } catch let error as DiskError where error.reason == .notFound {
        } catch {
            Issue.record(error)
        }
        return true
    }
}
