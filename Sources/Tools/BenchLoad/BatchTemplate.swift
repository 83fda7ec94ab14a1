import Client
import Glibc
import Records
import Vocabulary

/// Records made once and sent many times: before each sending only a few fields are set and the checksum summed up,
/// so that the load costs this program little and the broker all of it.
final class BatchTemplate {
    private struct CacheKey: Hashable { let lane: Int; let count: Int }

    private var values: [[UInt8]]
    private let codec: Codec
    private let stampsTimes: Bool
    /// The uncompressed batch of all records.
    private var whole: [UInt8]
    /// Where each record ends and where its stamp begins, in `whole`.
    private var ends: [Int] = []
    private var stampStarts: [Int] = []
    private var keyStarts: [Int] = []
    private var compressed: [CacheKey: [UInt8]] = [:]
    private var headers: [BatchBuilder.Header]
    private var scratch: BatchBuilder
    /// Checksum of the records in `whole`. Unless times or keys are set, only the header's checksum is recomputed.
    private let recordsChecksum: UInt32
    private let shift: ChecksumShift

    var recordCount: Int { values.count }

    init(_ plan: ProducePlan, using chance: inout SeededGenerator) {
        codec = plan.settings.codec
        stampsTimes = plan.stampsTimes
        var builder = BatchBuilder(codec: .none, capacity: plan.settings.batchBytes)
        let key = plan.keys > 0 ? ProducePlan.key(0) : nil
        var values: [[UInt8]] = []
        headers = plan.stampsHeader ? [(RecordStamp.headerKey, [UInt8](repeating: 0, count: RecordStamp.byteCount))] : []
        repeat {
            values.append(plan.payload.fill(plan.recordSize, using: &chance))
            builder.append(timestamp: 0, key: key, value: values.last!, headers: headers)
            let next = builder.sizeIncrease(timestamp: 0, key: key, value: values.last!, headers: headers)
            if builder.sizeInBytes + next > plan.settings.batchBytes { break }
        } while true
        self.values = values
        let bytes = builder.finish()
        whole = bytes
        scratch = BatchBuilder(codec: plan.settings.codec)
        recordsChecksum = crc32c(bytes.span.bytes.extracting(BatchHeader.byteCount..<bytes.count))
        shift = ChecksumShift(byteCount: bytes.count - BatchHeader.byteCount)
        let payload = bytes.span.bytes.extracting(BatchHeader.byteCount..<bytes.count)
        var at = 0
        for _ in values.indices {
            guard let record = try? readRecord(payload, &at) else {
                invariantFailed("cannot decode a generated batch")
            }
            ends.append(BatchHeader.byteCount + at)
            keyStarts.append(BatchHeader.byteCount + (record.key?.lowerBound ?? 0))
            stampStarts.append(BatchHeader.byteCount + (plan.stampsHeader ? at - RecordStamp.byteCount : record.value?.lowerBound ?? 0))
        }
    }

    /// How many of `wanted` records the next batch takes: compressed batches come in few sizes, to be made once.
    func fitting(_ wanted: Int) -> Int {
        let count = min(wanted, recordCount)
        guard codec != .none, !stampsTimes else { return count }
        let step = max(1, recordCount / 32)
        return count < step ? count : count / step * step
    }

    struct Marks {
        var time: Timestamp
        var producerID: Int64 = -1
        var producerEpoch: Int16 = -1
        var sequence: Int32 = -1
    }

    /// A batch of the first `count` records.
    /// - Parameter stamp: each record's stamp, for templates that stamp times.
    /// - Parameter keys: the lane's key numbers, from which each record draws one; empty without keys.
    func batch(
        _ count: Int, _ marks: Marks, lane: Int, keys: [Int], using chance: inout SeededGenerator, stamp: (Int) -> RecordStamp
    ) -> [UInt8] {
        if codec == .none {
            for start in keyStarts.prefix(keys.isEmpty ? 0 : count) {
                ProducePlan.setKey(keys.randomElement(using: &chance)!, in: &whole, at: start)
            }
            return plain(count, marks, hasKeys: !keys.isEmpty, stamp: stamp)
        }
        var batch: [UInt8]
        let cacheKey = CacheKey(lane: lane, count: count)
        if !stampsTimes, let known = compressed[cacheKey] {
            batch = known
        } else {
            batch = pack(count, stamp: stamp) { keys.randomElement(using: &chance).map(ProducePlan.key) }
            if !stampsTimes { compressed[cacheKey] = batch }
        }
        BatchPatch.write(&batch) { Self.mark($0, marks) }
        return batch
    }

    private func plain(_ count: Int, _ marks: Marks, hasKeys: Bool, stamp: (Int) -> RecordStamp) -> [UInt8] {
        if stampsTimes {
            whole.withUnsafeMutableBytes { out in
                for index in 0..<count {
                    stamp(index).write(to: out, at: stampStarts[index])
                }
            }
        }
        if count == recordCount, !stampsTimes, !hasKeys {
            whole.withUnsafeMutableBytes { out in
                Self.mark(out, marks)
                let header = UnsafeRawBufferPointer(
                    rebasing: out[BatchHeader.checksummedFrom..<BatchHeader.byteCount])
                let crc = shift.join(crc32c(header), recordsChecksum)
                out.storeBytes(of: crc.bigEndian, toByteOffset: 17, as: UInt32.self)
            }
            return whole
        }
        if count == recordCount {
            BatchPatch.write(&whole) { Self.mark($0, marks) }
            return whole
        }
        var part = Array(whole[..<ends[count - 1]])
        BatchPatch.write(&part) { out in
            out.storeBytes(
                of: Int32(out.count - BatchHeader.lengthEnd).bigEndian, toByteOffset: 8, as: Int32.self)
            out.storeBytes(of: Int32(count - 1).bigEndian, toByteOffset: 23, as: Int32.self)
            out.storeBytes(of: Int32(count).bigEndian, toByteOffset: 57, as: Int32.self)
            Self.mark(out, marks)
        }
        return part
    }

    private func pack(_ count: Int, stamp: (Int) -> RecordStamp, key: () -> [UInt8]?) -> [UInt8] {
        for index in 0..<count {
            if !headers.isEmpty {
                headers[0].value?.withUnsafeMutableBytes { stamp(index).write(to: $0, at: 0) }
            } else if stampsTimes {
                values[index].withUnsafeMutableBytes { stamp(index).write(to: $0, at: 0) }
            }
            scratch.append(timestamp: 0, key: key(), value: values[index], headers: headers)
        }
        return scratch.finish()
    }

    private static func mark(_ out: UnsafeMutableRawBufferPointer, _ marks: Marks) {
        out.storeBytes(of: marks.time.milliseconds.bigEndian, toByteOffset: 27, as: Int64.self)
        out.storeBytes(of: marks.time.milliseconds.bigEndian, toByteOffset: 35, as: Int64.self)
        out.storeBytes(of: marks.producerID.bigEndian, toByteOffset: 43, as: Int64.self)
        out.storeBytes(of: marks.producerEpoch.bigEndian, toByteOffset: 51, as: Int16.self)
        out.storeBytes(of: marks.sequence.bigEndian, toByteOffset: 53, as: Int32.self)
    }
}
