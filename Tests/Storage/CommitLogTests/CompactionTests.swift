import Ports
import Records
import SimulatedDisk
import Testing
import Vocabulary

@testable import CommitLog

/// Compaction against a list of records that is searched from the end.
struct CompactionTests {
    private struct Entry: Equatable {
        let offset: Int64
        let key: String
        let value: String?
        let time: Int64
    }

    private let disk = SimulatedDisk()
    private var config: LogConfig {
        var config = LogConfig()
        (config.cleanupCompact, config.cleanupDelete, config.segmentBytes) = (true, false, 2000)
        (config.minCleanableDirtyRatio, config.deleteRetentionMs, config.reserveStepBytes) = (0.01, 1000, 0)
        return config
    }

    private func append(_ log: Log, _ records: [(String, String?)], time: Int64 = 0, codec: Codec = .none, producer: Producer? = nil) throws -> [Entry] {
        var builder = BatchBuilder(codec: codec)
        if let producer { (builder.producerID, builder.producerEpoch, builder.baseSequence) = (producer.id, producer.epoch, producer.sequence) }
        let first = log.endOffset.value
        for (index, record) in records.enumerated() {
            builder.append(timestamp: time + Int64(index), key: Array(record.0.utf8), value: record.1.map { Array($0.utf8) })
        }
        try log.append(builder.finish(), now: Timestamp(milliseconds: time))
        return records.enumerated().map { Entry(offset: first + Int64($0), key: $1.0, value: $1.1, time: time + Int64($0)) }
    }

    /// What a consumer gets.
    private func read(_ log: Log, from start: Offset? = nil) throws -> [Entry] {
        var found: [Entry] = []
        var next = start ?? log.startOffset
        while next < log.endOffset {
            let bytes = try log.reader.batches(from: next, maxBytes: 1000)
            if bytes.isEmpty { break }
            var at = 0
            while at < bytes.count {
                let header = try BatchHeader(bytes.span.bytes, at: at)
                let batch = Array(bytes[at..<at + header.sizeInBytes])
                #expect(batch.withUnsafeBytes { batchChecksumHolds($0, header: header) })
                let payload = try decompressedPayload(of: batch.span.bytes, header: header, limit: 1 << 20)
                try forEachRecord(in: payload.span.bytes, count: header.recordCount) { record in
                    let text = { (range: Range<Int>?) in range.map { String(decoding: payload[$0], as: UTF8.self) } }
                    found.append(Entry(offset: header.offset(of: record), key: text(record.key) ?? "", value: text(record.value), time: header.timestamp(of: record)))
                }
                at += header.sizeInBytes
                next = Offset(header.nextOffset)
            }
        }
        return found.filter { $0.offset >= (start ?? 0).value }
    }

    @discardableResult
    private func compact(_ log: Log, now: Int64, bytesMax: Int = 1 << 20) throws -> Bool {
        try log.syncAll(checkpoint: true)
        let time = Timestamp(milliseconds: now)
        guard case .plan(let plan) = try log.compactionNeed(now: time, highWatermark: log.endOffset, settled: log.recoveryPoint) else { return false }
        var compaction = LogCompaction(plan, log.reader, bytesMax: bytesMax, now: time)
        while try compaction.step({ body throws(LogError) in try body(log) }) {}
        return true
    }

    private func latest(_ all: [Entry], closedBelow end: Int64) -> [Entry] {
        var last: [String: Int64] = [:]
        for entry in all where entry.offset < end { last[entry.key] = entry.offset }
        return all.filter { $0.offset >= end || last[$0.key] == $0.offset }
    }

    @Test(arguments: [Codec.none, .lz4, .zstd]) func `of each key the last record stays, at its offset`(codec: Codec) throws {
        let log = try Log.create(disk: disk, topicPartition: partition, topicID: topicID, config: config, now: 0)
        var chance = SeededGenerator(seed: 7)
        var all: [Entry] = []
        for round in 0..<300 {
            let records = (0..<Int.random(in: 1...5, using: &chance)).map { _ in
                ("key-\(Int.random(in: 0..<40, using: &chance))", Optional("value \(round)"))
            }
            all += try append(log, records, time: Int64(round) * 10, codec: codec)
            if round % 60 == 59 { #expect(try compact(log, now: Int64(round) * 10)) }
        }
        let closed = log.segments.last!.baseOffset.value
        let expected = latest(all, closedBelow: closed)
        let found = try read(log)
        #expect(found.map(\.offset) == expected.map(\.offset))
        try #require(found == expected)
        #expect(expected.count < all.count / 4)
        for start in stride(from: Int64(0), to: log.endOffset.value, by: 7) {
            #expect(try read(log, from: Offset(start)) == expected.filter { $0.offset >= start })
        }
        // And again after a crash, with nothing but what is on the disk.
        try log.syncAll(checkpoint: true)
        disk.crash()
        var start = RecoveryStart()
        start.recoveryPoint = log.recoveryPoint
        let (next, _) = try Log.open(disk: disk, topicPartition: partition, topicID: topicID, config: config, start: start, now: 4000)
        #expect(try read(next) == expected)
    }

    @Test func `a tombstone stays until readers had time to see it`() throws {
        let log = try Log.create(disk: disk, topicPartition: partition, topicID: topicID, config: config, now: 0)
        _ = try append(log, [("a", "1"), ("b", "1")])
        _ = try append(log, [("a", nil)])
        for index in 0..<60 { _ = try append(log, [("c", String(repeating: "x", count: 30) + "\(index)")]) }
        #expect(try compact(log, now: 10_000))
        #expect(try read(log).prefix(2).map(\.key) == ["b", "a"])
        #expect(try read(log).first { $0.key == "a" }?.time == 0, "times stay as they are")
        for index in 0..<60 { _ = try append(log, [("c", String(repeating: "y", count: 30) + "\(index)")]) }
        #expect(try compact(log, now: 10_900))
        #expect(try read(log).contains { $0.key == "a" })
        for index in 0..<60 { _ = try append(log, [("c", String(repeating: "z", count: 30) + "\(index)")]) }
        #expect(try compact(log, now: 11_100))
        #expect(try !read(log).contains { $0.key == "a" })
    }

    @Test func `little memory makes more rounds, and loses nothing`() throws {
        let log = try Log.create(disk: disk, topicPartition: partition, topicID: topicID, config: config, now: 0)
        var all: [Entry] = []
        for round in 0..<6 {
            for key in 0..<1000 { all += try append(log, [("key-\(key)", "\(round)")]) }
        }
        let closed = log.segments.last!.baseOffset.value
        var rounds = 0
        while try compact(log, now: 1, bytesMax: 0) { rounds += 1 }
        #expect(rounds > 2)
        let left = try read(log)
        #expect(Set(left.map(\.key)).count == 1000)
        // What was compared before later rounds came is there once more at most.
        #expect(latest(all, closedBelow: closed).allSatisfy(left.contains))
    }

    /// Whichever operation fails, and however often, the log goes on with all it had.
    @Test(arguments: [DiskOperation.write, .sync, .rename, .open, .read]) func `an operation that fails loses nothing`(operation: DiskOperation) throws {
        for after in 0..<25 {
            for reason in [DiskError.Reason.noSpace, .io(5)] {
                let disk = SimulatedDisk()
                let log = try Log.create(disk: disk, topicPartition: partition, topicID: topicID, config: config, now: 0)
                for index in 0..<150 { _ = try append(log, [("key-\(index % 10)", String(repeating: "x", count: 30) + "\(index)")]) }
                let expected = Dictionary(try read(log).map { ($0.key, $0.value) }) { $1 }
                try log.syncAll(checkpoint: true)
                disk.fail(operation, with: reason, after: after)
                _ = try? compact(log, now: 1)
                if after == 0 { #expect(disk.hasFailed) }
                disk.fail(operation, with: reason, after: .max)
                #expect(Dictionary(try read(log).map { ($0.key, $0.value) }) { $1 } == expected, "\(operation) \(after)")
                // No fsync succeeds after one that failed.
                if operation != .sync { try log.syncAll(checkpoint: true) }
                let point = log.recoveryPoint
                disk.crash()
                let (next, _) = try Log.open(disk: disk, topicPartition: partition, topicID: topicID, config: config, start: RecoveryStart(recoveryPoint: point), now: 2)
                #expect(Dictionary(try read(next).map { ($0.key, $0.value) }) { $1 } == expected, "\(operation) \(after), after a start")
            }
        }
    }

    @Test func `what was deleted does not come back, however little memory there is`() throws {
        var config = config
        config.deleteRetentionMs = 0
        let log = try Log.create(disk: disk, topicPartition: partition, topicID: topicID, config: config, now: 0)
        _ = try append(log, [("gone", "1")])
        for key in 0..<1500 { _ = try append(log, [("key-\(key)", "1")]) }
        _ = try append(log, [("gone", nil)])
        for key in 0..<300 { _ = try append(log, [("key-\(key)", "2")]) }
        for round in 0..<12 {
            _ = try compact(log, now: Int64(round) * 10 + 1, bytesMax: 0)
            let left = try read(log).filter { $0.key == "gone" }
            #expect(left.isEmpty || left.last?.value == nil, "round \(round)")
        }
        #expect(try !read(log).contains { $0.key == "gone" && $0.value != nil })
    }

    /// An idle log rolls, and then has nothing behind its last record: who reads to the end must be able to come there.
    @Test func `the end of a log stays where it can be reached`() throws {
        let log = try Log.create(disk: disk, topicPartition: partition, topicID: topicID, config: config, now: 0)
        for _ in 0..<60 { _ = try append(log, [("a", String(repeating: "x", count: 30))]) }
        _ = try append(log, [("a", nil)])
        try log.roll(now: 1)
        for round in 0..<4 { _ = try compact(log, now: 2000 * Int64(round)) }
        let last = try #require(try log.headers().last)
        #expect(last.nextOffset == log.endOffset.value)
    }

    @Test func `a batch that has rotted is not given a sound checksum`() throws {
        let log = try Log.create(disk: disk, topicPartition: partition, topicID: topicID, config: config, now: 0)
        for index in 0..<100 { _ = try append(log, [("key-\(index % 5)", String(repeating: "x", count: 30))]) }
        let path = "\(partition)/00000000000000000000.log"
        var bytes = try #require(disk.bytes(of: path))
        bytes[BatchHeader.byteCount + 12] ^= 1
        disk.setBytes(bytes, of: path)
        #expect(throws: LogError.self) { try compact(log, now: 1) }
        #expect(disk.bytes(of: path) == bytes)
    }

    /// A log that is written to for years has as many files as what is left of it needs.
    @Test func `small segments come together`() throws {
        let log = try Log.create(disk: disk, topicPartition: partition, topicID: topicID, config: config, now: 0)
        for round in 0..<20 {
            for key in 0..<100 { _ = try append(log, [("key-\(key % 10)", "\(round)")]) }
            #expect(try compact(log, now: Int64(round)))
            #expect(log.segments.count < 8)
        }
        #expect(Set(try read(log).map(\.key)).count == 10)
        #expect(log.sizeBytes == log.segments.reduce(0) { $0 + $1.size })
    }

    @Test func `a producer's last sequence numbers stay`() throws {
        let log = try Log.create(disk: disk, topicPartition: partition, topicID: topicID, config: config, now: 0)
        _ = try append(log, [("a", "1")], producer: Producer(id: 5, sequence: 0))
        for index in 0..<60 { _ = try append(log, [("a", String(repeating: "x", count: 30) + "\(index)")]) }
        #expect(try compact(log, now: 1))
        #expect(try log.headers().contains { $0.producerID == 5 && $0.recordCount == 0 })
    }

    /// Every operation of the disk is the last one in turn: a start finds each key's last value all the same.
    @Test func `a crash at any moment loses nothing`() throws {
        for stop in stride(from: 1, to: 400, by: 3) {
            let disk = SimulatedDisk()
            let log = try Log.create(disk: disk, topicPartition: partition, topicID: topicID, config: config, now: 0)
            for index in 0..<150 { _ = try append(log, [("key-\(index % 10)", String(repeating: "x", count: 30) + "\(index)")]) }
            let expected = Dictionary(try read(log).map { ($0.key, $0.value) }) { $1 }
            try log.syncAll(checkpoint: true)
            let point = log.recoveryPoint
            disk.stop(after: stop)
            _ = try? compact(log, now: 1)
            let hasStopped = disk.hasStopped
            var chance = SeededGenerator(seed: UInt64(stop))
            disk.crash(stop % 2 == 0 ? .power : .process, using: &chance)
            var start = RecoveryStart()
            start.recoveryPoint = point
            let (next, _) = try Log.open(disk: disk, topicPartition: partition, topicID: topicID, config: config, start: start, now: 2)
            #expect(Dictionary(try read(next).map { ($0.key, $0.value) }) { $1 } == expected, "stopped after \(stop) operations")
            if !hasStopped { break }
        }
    }
}
