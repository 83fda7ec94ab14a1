import Ports
import Records
import SimulatedDisk
import Synchronization
import TestSeeds
import Testing
import Vocabulary

@testable import CommitLog

struct SegmentTailTests {
    private func records(_ count: Int, time: Int64 = 0) -> [UInt8] {
        var builder = BatchBuilder()
        for index in 0..<count {
            builder.append(timestamp: time, key: nil, value: Array(repeating: UInt8(index), count: 200))
        }
        return builder.finish(baseOffset: 0)
    }

    @Test func `lent bytes outlast their flush, and flushed bytes are not lent`() throws {
        let (disk, budget) = (SimulatedDisk(), TailBudget(bytesMax: 1 << 20))
        let file = try disk.open("segment", .create)
        let tail = SegmentTail(disk: disk, file: file, budget: budget)
        let bytes = (0..<200_000).map { UInt8(truncatingIfNeeded: $0 % 251) }
        bytes.withUnsafeBytes { whole in
            var pieces = [whole]
            tail.append(&pieces, 0..<1, byteCount: whole.count, at: 0)
        }
        var loan = SegmentTail.Loan()
        let isLent = tail.lend(1000..<150_000, to: &loan)
        try tail.flush(upTo: 140_000)
        #expect(try disk.size(file) == 140_000 && tail.unwrittenFrom == 140_000)
        let isLentAgain = [139_999..<150_000, 150_000..<200_001].contains { tail.lend($0, to: &loan) }
        try tail.flush()
        #expect(isLent && !isLentAgain && budget.usedBytes == 0)
        #expect(loan.pieces.flatMap { $0 } == Array(bytes[1000..<150_000]))
        #expect(disk.bytes(of: "segment") == bytes)
        loan.end()
    }

    /// The model is a log without a tail.
    @Test(arguments: someSeeds(of: 0..<20 as Range<UInt64>))
    func `a tail changes neither what readers get nor the files`(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let (disk, modelDisk, budget) = (SimulatedDisk(), SimulatedDisk(), TailBudget(bytesMax: 40_000))
        let (log, model) = (
            try makeLog(disk) { $0.segmentBytes = 90_000 },
            try makeLog(modelDisk) { $0.segmentBytes = 90_000 }
        )
        var mostUsed = 0
        for step in 0..<150 as Range<Int64> {
            let offset = Offset(Int64.random(in: 0...log.endOffset.value, using: &random))
            #expect(
                try log.reader.batches(from: offset, maxBytes: 30_000)
                    == model.reader.batches(from: offset, maxBytes: 30_000))
            let time = Timestamp(milliseconds: max(0, step - 3))
            #expect(
                try log.offset(atOrAfter: time, bound: log.endOffset)
                    == model.offset(atOrAfter: time, bound: log.endOffset))
            let batches = (0..<2).map { _ in records(Int.random(in: 1...25, using: &random), time: step) }
            switch Int.random(in: 0..<24, using: &random) {
            case 0:
                for each in [log, model] { try each.truncate(to: max(offset, each.endOffset + -60), now: 0) }
            case 1: try log.tail?.flush(upTo: step.isMultiple(of: 2) ? .max : step * 600)
            case 2:
                for each in [log, model] {
                    try each.syncAll(checkpoint: true)
                    try each.releaseIfIdle()
                }
            case 3, 4:
                disk.cutNextWrite(after: Int.random(in: 0..<500, using: &random))
                let isAppended = (try? log.append(all: batches, budget: step % 2 == 0 ? budget : nil)) != nil
                #expect(disk.hasFailed || step % 2 == 0, "only the tail takes an append without a write")
                disk.clearFaults()
                if isAppended { try model.append(all: batches) }
            case let kind:
                #expect(
                    try log.append(all: batches, budget: kind == 5 ? nil : budget)
                        == model.append(all: batches))
            }
            mostUsed = max(mostUsed, budget.usedBytes)
        }
        for each in [log, model] { try each.close() }
        for path in Set(disk.paths + modelDisk.paths) where path.hasSuffix(".log") {
            #expect(disk.bytes(of: path) == modelDisk.bytes(of: path))
        }
        #expect((20_000...40_000).contains(mostUsed) && budget.usedBytes == 0)
    }

    @Test func `writeback covers the whole pages that the file has, once`() throws {
        let log = try makeLog(SimulatedDisk())
        var cursor = WritebackCursor()
        func next() -> Range<Int64>? {
            cursor.advance(in: log.reader)
            return cursor.take()?.range
        }
        try log.append(all: [records(200)], budget: TailBudget(bytesMax: 1 << 20))
        #expect(next() == nil)
        try log.tail?.flush()
        #expect(next() == 0..<40960)
        try log.append(records(10))
        #expect(next() == nil)
        try log.append(records(190))
        #expect(next() == 40960..<81920)
        try log.rollNow(0)
        try log.append(records(200))
        #expect(next() == 0..<40960)
    }

    @Test func `a full disk rejects an append before the tail takes it`() throws {
        let (disk, budget) = (SimulatedDisk(), TailBudget(bytesMax: 1 << 20))
        let log = try makeLog(disk)
        try log.append(all: [records(5)], budget: budget)
        disk.limitSpace(to: 0)
        #expect(throws: DiskError.self) {
            for _ in 0..<10 { try log.append(all: [records(1)], budget: budget) }
        }
        try log.tail?.flush()
        #expect(log.endOffset > 5 && disk.bytes(of: path(0))?.count == Int(log.sizeBytes))
    }

    @Test func `recovery truncates at a small batch that the journal did not restore`() throws {
        let disk = SimulatedDisk()
        var builder = BatchBuilder()
        builder.append(timestamp: 0, key: nil, value: [1])
        let batch = builder.finish(baseOffset: 0)
        try makeLog(disk).append(batch, batch, batch)
        var bytes = try #require(disk.bytes(of: path(0)))
        for index in batch.count..<2 * batch.count { bytes[index] = 0 }
        disk.setBytes(bytes, of: path(0))
        #expect(try openLog(disk).0.endOffset == 1)
    }

    @Test(arguments: [0, 1] as [Offset]) func `a truncation that cannot create its segment deletes none`(
        offset: Offset
    ) throws {
        let disk = SimulatedDisk()
        let log = try makeLog(disk) { $0.segmentBytes = 300 }
        try log.append(records(1), records(1), records(1))
        // The second attempt follows the release of the reserve.
        disk.fail(.open, with: .noSpace, times: 2)
        #expect(throws: LogError.self) { try log.truncate(to: offset, now: 0) }
        #expect(log.segments.allSatisfy { disk.exists($0.path) })
        try log.truncate(to: offset, now: 0)
        #expect(log.sizeBytes == offset.value * Int64(records(1).count))
    }

    @Test func `appends and reads continue during a write`() throws {
        let (disk, budget) = (WatchedDisk(), TailBudget(bytesMax: 1 << 20))
        let log = try Log.create(
            disk: disk, topicPartition: partition, topicID: topicID, config: LogConfig(), now: 0)
        let batch = records(30)
        try log.append(all: [batch], budget: budget)
        let readDuringWrite = Mutex<[UInt8]?>(nil)
        disk.watch { operation in
            guard operation == .write, log.endOffset == 30 else { return }
            _ = try? log.append(all: [batch], budget: budget)
            readDuringWrite.withLock { $0 = try? log.reader.batches(from: 0, maxBytes: 1 << 20) }
        }
        try log.tail?.flush()
        disk.watch(nil)
        #expect(log.tail?.unwrittenFrom == Int64(batch.count))
        let slice = try #require(try log.read(from: 0, maxBytes: 1 << 20, bound: 60, minOneBatch: true))
        let mixed = try log.bytes(of: slice)
        try log.tail?.flush()
        let stored = disk.disk.bytes(of: path(0))
        #expect(mixed.count == 2 * batch.count && mixed == stored)
        #expect(try log.bytes(of: slice) == stored)
        #expect(readDuringWrite.withLock { $0 } == stored)
    }
}
