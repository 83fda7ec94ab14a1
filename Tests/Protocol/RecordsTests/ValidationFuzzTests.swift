import Foundation
import Testing
import Vocabulary

@testable import Records

private let now: Int64 = 1_700_000_000_000

/// Set `VALIDATION_FUZZ_SEEDS` for a longer run.
struct ValidationFuzzTests {
    private let seeds =
        ProcessInfo.processInfo.environment["VALIDATION_FUZZ_SEEDS"].flatMap { UInt64($0) } ?? 2000

    @Test func `validation agrees with the model`() throws {
        let scratch = CodecScratch()
        var seen: Set<String> = []
        for seed in 0..<seeds {
            var fuzzer = BatchFuzzer(seed: seed)
            let rules = fuzzer.rules()
            var (sent, payload) = fuzzer.batch()
            var bytes = payload.withUnsafeBytes {
                Records.makeBatch(&sent, payload: $0, level: 1, scratch: scratch)
            }
            let expected = ValidationModel(rules: rules, now: now)
                .outcome(payload: payload, count: sent.recordCount, baseTimestamp: sent.baseTimestamp)
            var codec = sent.codec
            if case .codec(let forced, _) = rules.compression { codec = forced }

            let header: BatchHeader
            var isRebuilt = false
            switch validate(&bytes, rules, scratch) {
            case .asIs(let accepted): header = accepted
            case .rebuilt(let rebuilt, let accepted): (bytes, header, isRebuilt) = (rebuilt, accepted, true)
            case .refused(let code, _, let records):
                try #require(expected == .rejected(code, records: records.map(\.index)), "seed \(seed)")
                seen.insert("\(code), names records: \(!records.isEmpty)")
                continue
            case .postponed:
                Issue.record("postponed without a limit on effort, seed \(seed)")
                continue
            }
            let stored = try decompressedPayload(
                of: bytes.span.bytes, header: header, limit: 1 << 20, scratch: scratch)
            try #require(
                expected == .accepted(payload: stored, maxTimestamp: header.maxTimestamp), "seed \(seed)")
            try #require(isRebuilt == (stored != payload || codec != sent.codec), "seed \(seed)")
            sent.attributes = Int16(codec.rawValue) + (sent.isTransactional ? 16 : 0)
            if rules.timestampType == .logAppendTime { sent.attributes += 8 }
            (sent.maxTimestamp, sent.crc) = (header.maxTimestamp, crc32c(Array(bytes[21...])))
            sent.batchLength = Int32(bytes.count - 12)
            let written = try BatchHeader(bytes)
            try #require(header == sent && written == sent, "seed \(seed)")
            seen.insert("rebuilt: \(isRebuilt), encoded again: \(stored != payload)")
        }
        #expect(seen.count == 6, "three kinds of acceptance and three of rejection must occur")
    }

    @Test func `damaged compressed data is rejected, or stored in a form that needs no further change`()
        throws
    {
        let scratch = CodecScratch()
        for seed in 0..<seeds / 2 {
            var fuzzer = BatchFuzzer(seed: seed)
            var (header, payload) = fuzzer.batch()
            var bytes = payload.withUnsafeBytes {
                Records.makeBatch(&header, payload: $0, level: 1, scratch: scratch)
            }
            payload = fuzzer.damaged(Array(bytes[BatchHeader.byteCount...]))
            bytes = try patched(Array(bytes[..<BatchHeader.byteCount]) + payload)
            let verdict = validate(&bytes, ProduceRules(), scratch)
            if case .refused = verdict { continue }
            if case .rebuilt(let rebuilt, _) = verdict { bytes = rebuilt }
            let offsets = try readRecords(bytes).map(\.offset)
            try #require(offsets == Array(0..<Int64(header.recordCount)), "seed \(seed)")
            var again = bytes
            if case .asIs = validate(&again, ProduceRules(), scratch), again == bytes { continue }
            Issue.record("a stored batch does not pass validation unchanged, seed \(seed)")
        }
    }

    private func validate(_ batch: inout [UInt8], _ rules: ProduceRules, _ scratch: CodecScratch)
        -> ProduceVerdict
    {
        batch.withUnsafeMutableBytes {
            admit($0, rules: rules, produceVersion: 9, now: Timestamp(milliseconds: now), scratch: scratch)
        }
    }
}

/// Draws batches that are valid or nearly so.
private struct BatchFuzzer {
    private var generator: SeededGenerator

    init(seed: UInt64) { generator = SeededGenerator(seed: seed) }

    mutating func rules() -> ProduceRules {
        ProduceRules(
            compression: oneIn(8) ? .codec(pick(Codec.allCases), level: 1) : .producer,
            timestampType: oneIn(5) ? .logAppendTime : .createTime, beforeMaxMs: oneIn(4) ? 1000 : .max,
            afterMaxMs: oneIn(4) ? 1000 : .max, isCompacted: oneIn(4))
    }

    mutating func batch() -> (BatchHeader, payload: [UInt8]) {
        let count: Int = oneIn(100) ? 70 : pick([1, 1, 2, 3, 5])
        let payload = (0..<count).flatMap { record(index: $0) }
        let flags: Int16 = pick([0, 0, 0x10, 0x40, 0x50, -0x80])
        let miscount: Int = oneIn(20) ? pick([-1, 1]) : 0
        let header = BatchHeader(
            attributes: Int16(pick(Codec.allCases).rawValue) | flags, recordCount: Int32(count + miscount),
            baseOffset: 0, leaderEpoch: -1, baseTimestamp: oneIn(5) ? pick([-1, 0, .min, .max]) : now,
            maxTimestamp: pick([-1, 0, now, .max]), producerID: 7, producerEpoch: 1, baseSequence: 3)
        return (header, oneIn(4) ? damaged(payload) : payload)
    }

    mutating func damaged(_ bytes: [UInt8]) -> [UInt8] {
        var bytes = bytes
        let at = Int.random(in: 0...bytes.count, using: &generator)
        let removed: Int = pick([0, 1, 1, 1, bytes.count])
        bytes.replaceSubrange(
            at..<min(at + removed, bytes.count), with: oneIn(4) ? [] : generator.bytes(1...1))
        return bytes
    }

    private mutating func record(index: Int) -> [UInt8] {
        let names: [[UInt8]?] = [nil, [], [0xC3, 0xA9], [0xC3], [0xC0, 0x80], [0xED, 0xA0, 0x80], [0xFF]]
        var body: [UInt8] = oneIn(40) ? generator.bytes(1...1) : [0]
        body += number(oneIn(4) ? pick([-1001, -1000, 1000, 1001, .min, .max]) : index)
        body += number(index)
        body += field(generator.optionalBytes(0...4))
        body += field(generator.optionalBytes(oneIn(200) ? 8180...8200 : 0...70))
        let headerCount: Int = pick([0, 0, 1, 2])
        body += number(headerCount)
        for _ in 0..<headerCount {
            body += field(oneIn(8) ? pick(names) : [104])
            body += field(generator.optionalBytes(0...3))
        }
        return field(body)
    }

    private mutating func field(_ bytes: [UInt8]?) -> [UInt8] { number(bytes?.count ?? -1) + (bytes ?? []) }

    private mutating func number(_ value: Int) -> [UInt8] {
        let errors: [Int128] = [-1, 1, 0x7FFF_FFFF, 0x8000_0000, -0x8000_0000, 0x8000_0000_0000_0000]
        let error: Int128 = oneIn(80) ? pick(errors) : 0
        return ValidationModel.varint(
            Int128(value) + error, padding: oneIn(80) ? pick([1, 2, 4, 5, 9, 10]) : 0)
    }

    private mutating func oneIn(_ count: UInt64) -> Bool { generator.next() % count == 0 }
    private mutating func pick<T>(_ choices: [T]) -> T { choices.randomElement(using: &generator)! }
}
