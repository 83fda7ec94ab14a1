import Ports
import Records
import SimulatedDisk
import TestSeeds
import Testing
import Vocabulary

@testable import CommitLog

/// Transactions in a log against a list of batches that is searched from the end.
struct TransactionLogTests {
    private struct Entry {
        let first: Int64
        let last: Int64
        let producer: Int64
        /// Nil: records.
        var isCommit: Bool?
    }

    private static func append(_ log: Log, _ bytes: [UInt8], _ transaction: AppendItem.Transaction) throws -> AppendOutcome {
        let copy = UnsafeMutableRawBufferPointer.allocate(byteCount: bytes.count, alignment: 8)
        defer { copy.deallocate() }
        copy.copyBytes(from: bytes)
        var items = [AppendItem(bytes: copy, header: header(bytes), transaction: transaction)]
        try log.append(&items, leaderEpoch: 0, now: 0)
        return items[0].outcome
    }

    static func records(_ producer: Int64, _ count: Int = 1, epoch: Int16 = 0, sequence: Int32 = -1) -> [UInt8] {
        var builder = BatchBuilder()
        (builder.producerID, builder.producerEpoch, builder.baseSequence, builder.isTransactional) = (producer, epoch, sequence, producer >= 0)
        if producer < 0 { builder.producerEpoch = -1 }
        for index in 0..<count { builder.append(timestamp: Int64(index), key: [UInt8(index)], value: Array(repeating: 1, count: 30)) }
        return builder.finish()
    }

    @discardableResult
    private func write(_ log: Log, _ producer: Int64, _ count: Int = 1) throws -> AppendOutcome {
        try Self.append(log, Self.records(producer, count), .known)
    }

    @discardableResult
    private func end(_ log: Log, _ producer: Int64, commit: Bool, epoch: Int16 = 0, hasOwnEpoch: Bool = false, coordinator: Int32 = 0) throws -> AppendOutcome {
        let marker = TransactionMarker(isCommit: commit, coordinatorEpoch: coordinator)
        return try Self.append(log, marker.batch(producerID: producer, producerEpoch: epoch, now: 0), .marker(marker, hasOwnEpoch: hasOwnEpoch))
    }

    /// The first offsets of all batches that a consumer of committed records gets, from `start` on.
    private func committed(_ log: Log, from start: Int64, highWatermark: Offset, maxBytes: Int) throws -> [Int64] {
        let bound = log.reader.lastStableOffset(highWatermark: highWatermark)
        var found: [Int64] = []
        var next = Offset(start)
        while next < bound {
            let slice: LogSlice?
            switch try log.reader.locate(from: next, maxBytes: maxBytes, bound: bound, minOneBatch: true, tellsAborted: true) {
            case .nothing: slice = nil
            case .slice(let here): slice = here
            case .lookUp(let lookUp): slice = try lookUp.run(mayWait: true)
            }
            guard let slice else { break }
            // As clients do it.
            var aborted = slice.aborted.sorted { $0.firstOffset < $1.firstOffset }[...]
            var skipped: Set<Int64> = []
            let bytes = try log.bytes(of: slice)
            var at = 0
            while at < bytes.count {
                let header = try BatchHeader(bytes.span.bytes, at: at)
                while let first = aborted.first, first.firstOffset.value <= header.lastOffset { skipped.insert(aborted.removeFirst().producerID) }
                if header.isControl {
                    let marker = TransactionMarker(bytes.span.bytes.extracting(at..<at + header.sizeInBytes), header)
                    if marker?.isCommit == false { skipped.remove(header.producerID) }
                } else if !(header.isTransactional && skipped.contains(header.producerID)), header.lastOffset >= start {
                    found.append(header.baseOffset)
                }
                at += header.sizeInBytes
                next = Offset(header.nextOffset)
            }
        }
        return found
    }

    /// - Parameter settled: markers below were there when the log was opened or cut. What they say was decided before they were written: it stands.
    private func expected(_ all: [Entry], from start: Int64, highWatermark: Int64, settled: Int64) -> (stable: Int64, found: [Int64]) {
        func end(of entry: Entry) -> Entry? { all.first { $0.producer == entry.producer && $0.isCommit != nil && $0.first > entry.first } }
        let open = all.first { entry in entry.producer >= 0 && entry.isCommit == nil && (end(of: entry).map { $0.first >= max(highWatermark, settled) } ?? true) }
        let stable = min(open?.first ?? highWatermark, highWatermark)
        let found = all.filter { $0.isCommit == nil && $0.last >= start && $0.first < stable && ($0.producer < 0 || end(of: $0)!.isCommit!) }
        return (stable, found.map(\.first))
    }

    @Test(arguments: someSeeds(of: 0..<150)) func `readers of committed records see what was committed, whatever happens to the log`(seed: UInt64) throws {
        var chance = SeededGenerator(seed: seed)
        let disk = SimulatedDisk()
        var config = LogConfig()
        (config.segmentBytes, config.indexIntervalBytes) = (Int64.random(in: 300...3000, using: &chance), 200)
        var log = try Log.create(disk: disk, topicPartition: partition, topicID: topicID, config: config, now: 0)
        var all: [Entry] = []
        var (highWatermark, settled): (Int64, Int64) = (0, 0)
        for _ in 0..<120 {
            switch Int.random(in: 0..<40, using: &chance) {
            case 0..<24:
                let producer = Int64.random(in: -1...3, using: &chance)
                let count = Int.random(in: 1...3, using: &chance)
                let first = log.endOffset.value
                try write(log, producer, count)
                all.append(Entry(first: first, last: log.endOffset.value - 1, producer: producer))
            case 24..<34:
                let producer = Int64.random(in: 0...3, using: &chance)
                let isCommit = Bool.random(using: &chance)
                let first = log.endOffset.value
                try end(log, producer, commit: isCommit)
                all.append(Entry(first: first, last: first, producer: producer, isCommit: isCommit))
            case 34, 35:
                guard let entry = all.suffix(12).randomElement(using: &chance) else { continue }
                try log.truncate(to: Offset(entry.first), now: 0)
                all.removeAll { $0.first >= entry.first }
                settled = log.endOffset.value
            case 36: try log.syncAll(checkpoint: true)
            default:
                // What is not synced is lost to neither here: that is another test's.
                try log.syncAll(checkpoint: Bool.random(using: &chance))
                if Bool.random(using: &chance) { disk.crash() }
                log = try openLog(disk, from: log.recoveryPoint, start: log.startOffset, config: config).0
                settled = log.endOffset.value
            }
            // It goes back only with the log.
            highWatermark = min(highWatermark, log.endOffset.value)
            highWatermark = (all.suffix(4).map(\.first) + [log.endOffset.value]).filter { $0 >= highWatermark }.randomElement(using: &chance)!
            let start = Int64.random(in: 0...log.endOffset.value, using: &chance)
            let wanted = expected(all, from: start, highWatermark: highWatermark, settled: settled)
            try #require(log.reader.lastStableOffset(highWatermark: Offset(highWatermark)) == Offset(wanted.stable))
            let maxBytes = Int.random(in: 1...2000, using: &chance)
            let found = try committed(log, from: start, highWatermark: Offset(highWatermark), maxBytes: maxBytes)
            try #require(found == wanted.found, "from \(start), up to \(wanted.stable), of \(all)")
        }
    }

    @Test func `a transaction is opened only where its coordinator knows of it`() throws {
        let log = try makeLog(SimulatedDisk())
        let first = Self.records(7, sequence: 0)
        #expect(try Self.append(log, first, .unverified) == .unverified(since: -1))
        #expect(try Self.append(log, first, .verified(since: -1)) == .appended(base: 0, logAppendTime: nil))
        // From there on it is known here.
        #expect(try Self.append(log, Self.records(7, sequence: 1), .unverified) == .appended(base: 1, logAppendTime: nil))
        #expect(try Self.append(log, first, .unverified) == .duplicate(base: 0, timestamp: 0))
        try end(log, 7, commit: true)
        // The coordinator spoke of the transaction that has just ended.
        #expect(try Self.append(log, Self.records(7, sequence: 2), .verified(since: -1)) == .unverified(since: 2))
        #expect(try Self.append(log, Self.records(7, sequence: 2), .verified(since: 2)) == .appended(base: 3, logAppendTime: nil))
    }

    @Test func `a batch for which its partition was added opens no transaction that has ended meanwhile`() throws {
        let log = try makeLog(SimulatedDisk())
        try write(log, 7)
        // Asked for while the transaction before was open here: its marker begins the epoch of this one, which needs no second question.
        try end(log, 7, commit: true, epoch: 1, hasOwnEpoch: true)
        #expect(try Self.append(log, Self.records(7, epoch: 1), .added(since: -1)) == .appended(base: 2, logAppendTime: nil))
        // A client that ends in the old way keeps its epoch: what was under way belongs to nobody any more.
        try end(log, 7, commit: true, epoch: 1)
        #expect(try Self.append(log, Self.records(7, epoch: 1), .added(since: 1)) == .unverified(since: 3))
        #expect(try Self.append(log, Self.records(7, epoch: 1), .added(since: 3)) == .appended(base: 4, logAppendTime: nil))
        // So it is where nothing of the transaction had come here before its end.
        try end(log, 8, commit: true)
        #expect(try Self.append(log, Self.records(8), .added(since: -1)) == .unverified(since: 5))
    }

    @Test func `a marker that comes twice ends no second transaction`() throws {
        let log = try makeLog(SimulatedDisk())
        try write(log, 7)
        #expect(try end(log, 7, commit: true, epoch: 1, hasOwnEpoch: true) == .appended(base: 1, logAppendTime: nil))
        #expect(try Self.append(log, Self.records(7, epoch: 1), .known) == .appended(base: 2, logAppendTime: nil))
        if case .duplicate = try end(log, 7, commit: true, epoch: 1, hasOwnEpoch: true) {} else { Issue.record("it ended another transaction") }
        #expect(log.reader.lastStableOffset(highWatermark: log.endOffset) == 2)
        // The old epoch writes no more.
        #expect(code(try Self.append(log, Self.records(7), .known)) == .invalidProducerEpoch)
    }

    @Test func `an older coordinator's marker is refused`() throws {
        let log = try makeLog(SimulatedDisk())
        try write(log, 7)
        try end(log, 7, commit: false, coordinator: 5)
        try write(log, 7)
        #expect(code(try end(log, 7, commit: true, coordinator: 4)) == .transactionCoordinatorFenced)
    }

    @Test func `a follower's log shows the same`() throws {
        let (leader, follower) = (try makeLog(SimulatedDisk()), try makeLog(SimulatedDisk()))
        for producer in [1, 2, 1, 3] as [Int64] { try write(leader, producer) }
        try end(leader, 2, commit: false)
        try write(leader, 2)
        try end(leader, 1, commit: true)
        _ = try follower.appendAsFollower(try leader.reader.batches(from: 0, maxBytes: 1 << 20), now: 0)
        for end in 0...7 as ClosedRange<Int64> { #expect(leader.reader.lastStableOffset(highWatermark: Offset(end)) == follower.reader.lastStableOffset(highWatermark: Offset(end))) }
        #expect(try committed(follower, from: 0, highWatermark: 7, maxBytes: 1 << 20) == committed(leader, from: 0, highWatermark: 7, maxBytes: 1 << 20))
    }

    @Test func `Kafka's index of aborted transactions, byte for byte`() throws {
        var bytes = [UInt8](repeating: 0xFF, count: 34)
        let entry = AbortedEntry(producerID: 1, firstOffset: 2, lastOffset: 3, lastStableOffset: 4)
        bytes.withUnsafeMutableBytes { entry.write($0, at: 0) }
        #expect(bytes == [0, 0] + [1, 2, 3, 4].flatMap { [0, 0, 0, 0, 0, 0, 0, $0] as [UInt8] })
        #expect(bytes.withUnsafeBytes { AbortedEntry($0, at: 0) }.lastStableOffset == 4)
    }

    @Test func `compaction drops what was aborted, and keeps what is open`() throws {
        let disk = SimulatedDisk()
        var config = LogConfig()
        (config.cleanupCompact, config.cleanupDelete, config.segmentBytes) = (true, false, 600)
        (config.minCleanableDirtyRatio, config.deleteRetentionMs, config.reserveStepBytes) = (0.01, 1000, 0)
        let log = try Log.create(disk: disk, topicPartition: partition, topicID: topicID, config: config, now: 0)
        try write(log, 1, 3)
        try end(log, 1, commit: true)
        try write(log, 2, 3)  // Keys as before: aborted, so that the ones before stay.
        try end(log, 2, commit: false)
        for _ in 0..<20 { try write(log, -1, 1) }
        let open = log.endOffset
        try write(log, 3, 2)
        for _ in 0..<20 { try write(log, -1, 1) }
        try log.syncAll(checkpoint: true)
        guard case .plan(let plan) = try log.compactionNeed(now: 10, highWatermark: log.endOffset, settled: log.recoveryPoint) else {
            Issue.record("there is nothing to do")
            return
        }
        var compaction = LogCompaction(plan, log.reader, bytesMax: 1 << 20, now: 10)
        while try compaction.step({ body throws(LogError) in try body(log) }) {}
        let left = try log.headers(from: 0)
        #expect(!left.contains { $0.producerID == 2 && !$0.isControl && $0.recordCount > 0 }, "aborted records are gone")
        #expect(left.contains { $0.producerID == 1 && !$0.isControl }, "what they would have replaced is not")
        #expect(left.filter { $0.baseOffset >= open.value }.count == 21, "from the first open transaction on nothing is touched")
        #expect(log.reader.lastStableOffset(highWatermark: log.endOffset) == open)
    }
}
