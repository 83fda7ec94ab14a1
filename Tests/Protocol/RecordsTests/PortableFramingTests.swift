import Testing
import Vocabulary

@testable import Records

/// `Tests/Interop/protocol/test_batch_validation.py` reads these encodings, and more, with real clients.
struct PortableFramingTests {
    private let records = plainRecords(4)
    private var payload: [UInt8] { Array(makeBatch(records)[BatchHeader.byteCount...]) }

    private func compressed(_ bytes: ArraySlice<UInt8>, _ codec: Codec) -> [UInt8] {
        var out = [UInt8](repeating: 0, count: CodecScratch.compressedBytesMax(codec, bytes.count))
        let count = out.withUnsafeMutableBytes { out in
            bytes.withUnsafeBytes { CodecScratch().compress($0, codec, level: 1, into: out) }
        }
        return Array(out[..<count])
    }

    private func verdict(_ batch: [UInt8], effort: AdmissionEffort = .any) -> ProduceVerdict {
        var batch = batch
        return batch.withUnsafeMutableBytes {
            admit($0, rules: ProduceRules(), produceVersion: 9, now: 1_700_000_000_000, effort: effort)
        }
    }

    private func isRecompressedOffTheLoop(_ parts: [[UInt8]], _ codec: Codec) throws -> Bool {
        let sent = try batch(payload: Array(parts.joined()), codec: codec, count: 4)
        guard case .postponed = verdict(sent, effort: .unpacking(bytesMax: 1 << 20)),
            case .rebuilt(let stored, _) = verdict(sent)
        else { return false }
        return stored == makeBatch(records, codec: codec)
    }

    @Test(arguments: [Codec.gzip, .snappy, .lz4, .zstd])
    func `concatenated frames become one`(codec: Codec) throws {
        for split in [0, 10, payload.count] {
            let frames = [compressed(payload[..<split], codec), compressed(payload[split...], codec)]
            #expect(try isRecompressedOffTheLoop(frames, codec))
        }
    }

    @Test(arguments: [Codec.lz4, .zstd])
    func `skippable frames are removed`(codec: Codec) throws {
        let frames = [[0x50, 0x2A, 0x4D, 0x18, 1, 0, 0, 0, 9], compressed(payload[...], codec)]
        #expect(try isRecompressedOffTheLoop(frames, codec))
        #expect(try isRecompressedOffTheLoop(frames.reversed(), codec))
    }

    @Test func `linked and empty lz4 blocks are recompressed`() throws {
        let frame = compressed(payload[...], .lz4)
        let (header, blocks) = (Array(frame[..<7]), Array(frame[7...]))
        #expect(try isRecompressedOffTheLoop([[0x04, 0x22, 0x4D, 0x18, 0x40, 0x40, 0xC0], blocks], .lz4))
        #expect(try isRecompressedOffTheLoop([header, [0, 0, 0, 0x80], blocks], .lz4))
        #expect(try isRecompressedOffTheLoop([header, [1, 0, 0, 0, 0], blocks], .lz4))
    }

    @Test(arguments: Codec.allCases)
    func `our compressors write portable frames of any size`(codec: Codec) {
        var generator = SeededGenerator(seed: 1)
        for size in [0, 65_525, 65_526, 200_000] {
            for compressible in [false, true] {
                let value = generator.bytes(size...size, compressible: compressible)
                let batch = makeBatch(
                    [SampleRecord(offset: 0, timestamp: 1, key: nil, value: value)], codec: codec)
                if case .asIs = verdict(batch) { continue }
                Issue.record("a value of \(size) bytes is not stored as it is")
            }
        }
    }
}
