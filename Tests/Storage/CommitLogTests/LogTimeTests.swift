import Ports
import Records
import SimulatedDisk
import TestSeeds
import Testing
import Vocabulary

@testable import CommitLog

struct LogTimeTests {
    /// Against a linear scan over all records.
    @Test(arguments: someSeeds(of: 0..<10 as Range<UInt64>))
    func `the first record at or after a time is found`(seed: UInt64) throws {
        var generator = SeededGenerator(seed: seed)
        let disk = SimulatedDisk()
        var log = try makeLog(disk) {
            $0.segmentBytes = 2500
            $0.segmentMs = .max
            $0.indexIntervalBytes = Int.random(in: 1...500, using: &generator)
        }
        var records: [(offset: Int64, time: Int64)] = []
        let codecs: [Codec] = [.none, .lz4, .zstd, .gzip]
        for _ in 0..<60 {
            let count = Int.random(in: 1...5, using: &generator)
            let time = Int64.random(in: 0...300, using: &generator)
            let base = log.endOffset.value
            try log.append(batch(count, size: 30, time: time, codec: codecs[Int(seed) % 4]))
            for index in 0..<count { records.append((base + Int64(index), time + Int64(index))) }
        }
        if seed % 2 == 1 {
            try log.close()
            log = try openLog(disk, from: log.endOffset, clean: true, config: log.config).0
        }
        for target in Int64(0)...310 {
            let bound = Int64.random(in: 0...log.endOffset.value, using: &generator)
            let expected = records.first { $0.time >= target && $0.offset < bound }
            let found = try log.offset(atOrAfter: Timestamp(milliseconds: target), bound: Offset(bound))
            #expect(found?.offset.value == expected?.offset, "seed \(seed), time \(target), bound \(bound)")
            #expect(found?.timestamp.milliseconds == expected?.time)
        }
        for record in records {
            var lookUp = log.reader.recordLookUp(from: Offset(record.offset), bound: log.endOffset)
            #expect(try lookUp.finish()?.timestamp.milliseconds == record.time)
        }
        let newest = records.map(\.time).max()!
        let found = try #require(try log.maxTimestamp())
        #expect(found.timestamp.milliseconds == newest)
        #expect(found.offset.value == records.first { $0.time == newest }!.offset)
    }

    @Test func `a log that starts inside a batch answers from its start on`() throws {
        let log = try makeLog(SimulatedDisk())
        try log.append(batch(5, time: 100))
        try log.deleteRecords(before: 3, now: 0)
        #expect(try log.offset(atOrAfter: 0, bound: 5)?.offset == 3)
        #expect(try log.offset(atOrAfter: 104, bound: 5)?.offset == 4)
    }

    @Test func `an empty log knows no time`() throws {
        let log = try makeLog(SimulatedDisk())
        #expect(try log.maxTimestamp() == nil)
        #expect(try log.offset(atOrAfter: 0, bound: 0) == nil)
    }

    @Test func `a batch that unpacks to far too much is answered with its beginning`() throws {
        let log = try makeLog(SimulatedDisk())
        try log.append(batch(5, time: 0))
        var builder = BatchBuilder(codec: .zstd)
        for index in 0..<5 {
            builder.append(
                timestamp: 100 + Int64(index), key: nil, value: [UInt8](repeating: 0, count: 8 << 20))
        }
        let bomb = builder.finish()
        try #require(bomb.count < 10_000)
        try log.append(bomb)
        try log.append(batch(5, time: 200))
        #expect(try log.offset(atOrAfter: 103, bound: 15) == found(5, 100))
        #expect(try log.offset(atOrAfter: 105, bound: 15) == found(10, 200))
        #expect(try log.offset(atOrAfter: 103, bound: 5) == nil)
        // Never before the log's start.
        try log.deleteRecords(before: 7, now: 0)
        #expect(try log.offset(atOrAfter: 103, bound: 15) == found(7, 100))
    }

    @Test func `a batch that nobody can unpack is answered with its beginning, a rotten one with an error`()
        throws
    {
        let disk = SimulatedDisk()
        let log = try makeLog(disk)
        var bytes = batch(5, time: 100, codec: .lz4)
        bytes[70] ^= 0xFF
        let sum = crc32c(bytes[BatchHeader.checksummedFrom...].withUnsafeBytes { $0 })
        withUnsafeBytes(of: sum.bigEndian) { bytes.replaceSubrange(17..<21, with: $0) }
        try log.append(bytes)
        #expect(try log.offset(atOrAfter: 103, bound: 5) == found(0, 100))
        disk.corrupt(path(0), at: 72)
        #expect(throws: LogError.self) { try log.offset(atOrAfter: 103, bound: 5) }
    }

    @Test func `a step reads about a MiB, or one batch`() throws {
        let disk = WatchedDisk()
        let log = try Log.create(
            disk: disk, topicPartition: partition, topicID: topicID, config: LogConfig(), now: 0)
        // Times fall: all of it must be walked.
        func append(_ count: Int, time: Int64) throws {
            var builder = BatchBuilder()
            builder.append(timestamp: time, key: nil, value: [UInt8](repeating: 1, count: count))
            try log.append(builder.finish())
        }
        for index in 0..<400 { try append(9000, time: Int64(1000 - index)) }
        try append(3 << 20, time: 2000)
        var lookUp = log.reader.timeLookUp(atOrAfter: 1500, bound: log.endOffset)
        var steps = 0
        while true {
            let before = disk.bytesRead
            let step = try lookUp.step()
            steps += 1
            #expect(disk.bytesRead - before < 2 << 20 || step != .more)
            guard case .found(let answer) = step else { continue }
            #expect(answer?.offset == 400)
            break
        }
        #expect(steps > 3)
    }

    @Test func `without its time index a segment is read, and the log makes the index anew`() throws {
        let disk = SimulatedDisk()
        var log = try makeLog(disk) { $0.segmentBytes = 60_000 }
        for index in 0..<1000 { try log.append(batch(size: 60, time: Int64(index))) }
        try log.close()
        let name = path(0, ".timeindex")
        let sound = try #require(disk.bytes(of: name))
        disk.setBytes(Array(sound[..<24]), of: name)
        log = try openLog(disk, from: 1000, clean: true, config: log.config).0
        let last = log.segments[1].baseOffset.value - 1
        #expect(try log.offset(atOrAfter: Timestamp(milliseconds: last), bound: 1000)?.offset.value == last)
        #expect(try log.maxTimestamp()?.offset == 999)
        _ = try log.applyRetention(now: 0, highWatermark: 1000)
        #expect((disk.bytes(of: name) == sound) as Bool)
    }

    @Test func `a look-up in a log that is cut meanwhile is stale`() throws {
        let log = try makeLog(SimulatedDisk())
        for index in 0..<10 { try log.append(batch(time: Int64(index))) }
        var lookUp = log.reader.timeLookUp(atOrAfter: 5, bound: 10)
        try log.truncate(to: 3, now: 0)
        #expect(throws: LogError.stale) { try lookUp.finish() }
        #expect(try log.offset(atOrAfter: 5, bound: 10) == nil)
    }

    private func found(_ offset: Offset, _ timestamp: Timestamp) -> TimestampedOffset {
        TimestampedOffset(offset: offset, timestamp: timestamp, leaderEpoch: 0)
    }
}
