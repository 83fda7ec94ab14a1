import Records
import Testing
import Vocabulary

struct MirrorRunTests {
    private func batch(at offset: Int64, count: Int, codec: Codec = .none) -> [UInt8] {
        var builder = BatchBuilder(codec: codec)
        (builder.producerID, builder.producerEpoch, builder.baseSequence, builder.isTransactional) = (
            7, 1, 0, true
        )
        for index in 0..<count {
            let number = offset + Int64(index)
            builder.append(
                timestamp: 1000 + number, key: nil, value: Array("\(number)".utf8), headers: [([1], [2])])
        }
        return builder.finish(baseOffset: offset)
    }

    private func append(_ bytes: [UInt8], to run: inout MirrorRun) throws {
        let fits = try run.append(bytes.span.bytes, BatchHeader(bytes.span.bytes))
        #expect(fits)
    }

    private func refusal(of bytes: [UInt8]) -> ErrorCode? {
        var bytes = bytes
        // Every rule of the topic would refuse these records.
        let rules = ProduceRules(maxMessageBytes: 1, beforeMaxMs: 0, isCompacted: true)
        let verdict = bytes.withUnsafeMutableBytes {
            admit($0, rules: rules, produceVersion: 13, now: Timestamp(milliseconds: 1 << 40))
        }
        if case .refused(let code, _, _) = verdict { return code }
        return nil
    }

    /// The offsets of the records, each checked against its value and timestamp.
    private func offsets(in run: MirrorRun) throws -> [Int64] {
        let bytes = run.bytes
        var (at, next, found) = (0, run.start, [Int64]())
        while at < bytes.count {
            let header = try BatchHeader(bytes.span.bytes, at: at)
            #expect(header.baseOffset == next && header.producerID == -1 && !header.isTransactional)
            let payload = try decompressedPayload(
                of: bytes.span.bytes.extracting(at..<at + header.sizeInBytes), header: header, limit: 1 << 20)
            var position = 0
            for _ in 0..<header.recordCount {
                let record = try readRecord(payload.span.bytes, &position)
                let offset = header.offset(of: record)
                #expect(Array(payload[record.value!]) == Array("\(offset)".utf8) && record.headerCount == 1)
                #expect(header.timestamp(of: record) == 1000 + offset)
                found.append(offset)
            }
            (at, next) = (at + header.sizeInBytes, header.nextOffset)
        }
        #expect(next == run.end)
        return found
    }

    @Test(arguments: [Codec.none, .gzip, .snappy, .lz4, .zstd])
    func `a run covers every offset and keeps those of its records, wherever it starts`(codec: Codec) throws {
        let all: [Int64] = [10, 11, 12, 20, 21, 5_000_000_000]
        for start in Int64(0)...22 {
            var run = MirrorRun(at: start)
            for (offset, count) in [(Int64(10), 3), (20, 2), (5_000_000_000, 1)] {
                try append(batch(at: offset, count: count, codec: codec), to: &run)
            }
            run.skip(to: 5_000_000_009)
            #expect(try offsets(in: run) == all.filter { $0 >= start })
            #expect(run.recordCount == all.count { $0 >= start } && refusal(of: run.bytes) == nil)
        }
    }

    @Test func `a gap beyond the limit takes several runs`() {
        var run = MirrorRun(at: 5)
        let fits = run.skip(to: 1 << 40)
        #expect(!fits && run.end == 5 + MirrorRun.spanMax && refusal(of: run.bytes) == nil)
        var more = MirrorRun(at: run.end)
        more.skip(to: run.end + 1)
        #expect(refusal(of: run.bytes + more.bytes) == .invalidRecord)
    }

    @Test func `the broker refuses a run with a hole, a producer or damage`() throws {
        var (first, later) = (MirrorRun(at: 0), MirrorRun(at: 9))
        try append(batch(at: 0, count: 3), to: &first)
        try append(batch(at: 9, count: 3), to: &later)
        #expect(refusal(of: first.bytes + later.bytes) == .invalidRecord)
        #expect(refusal(of: first.bytes + batch(at: 3, count: 1)) == .invalidRecord)
        #expect(refusal(of: first.bytes.dropLast()) == .invalidRecord)
        var withProducer = batch(at: 0, count: 1)
        withProducer[12..<16] = first.bytes[12..<16]
        #expect(refusal(of: withProducer) == .invalidRecord)
        for index in 17..<first.bytes.count {
            var damaged = first.bytes
            damaged[index] ^= 0x40
            #expect(refusal(of: damaged) != nil, "byte \(index)")
        }
    }
}
