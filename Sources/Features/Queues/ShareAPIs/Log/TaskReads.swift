import BrokerRuntime
import CommitLog
import Partitions
import Records
import RemoteLog
import RemoteReads
import Vocabulary

// Reads for share groups. They run in the work pool, because they wait for the disk and decompress. The loop looks at
// their results only after they have ended.

struct ReadFailure: Error {
    let offset: Int64
    let reason: String
    let isCorruption: Bool
    /// Remote data is missing or corrupt.
    private(set) var isDataLoss: Bool = false

    init(_ error: RemoteError, at offset: Int64) {
        (self.offset, reason) = (offset, "\(error)")
        if case .local(.corrupted) = error { isCorruption = true } else { isCorruption = false }
        isDataLoss = error.isDataLoss
    }

    init(corruption reason: String, at offset: Int64) {
        (self.offset, self.reason, isCorruption) = (offset, reason, true)
    }
}

/// Visits whole batches. An excerpt gets a new checksum, so the stored one is verified here.
private func forEachBatch(
    in bytes: [UInt8], from offset: Int64, bound: Int64,
    _ body: (RawSpan, BatchHeader) throws(RecordError) -> Bool
) throws(ReadFailure) {
    var (at, next) = (0, offset)
    while at < bytes.count {
        var problem: String?
        do throws(RecordError) {
            let header = try BatchHeader(bytes.span.bytes, at: at)
            guard header.sizeInBytes <= bytes.count - at else { throw .truncated(at: bytes.count) }
            let batch = bytes.span.bytes.extracting(at..<at + header.sizeInBytes)
            // The checksum does not cover the base offset.
            if !batchChecksumHolds(batch, header: header) || header.lastOffset < next
                || header.lastOffset >= bound
            {
                problem = "batch checksum or offset mismatch"
            } else if header.baseOffset > next, at + header.sizeInBytes < bytes.count,
                let following = try? BatchHeader(bytes.span.bytes, at: at + header.sizeInBytes),
                following.baseOffset < header.nextOffset
            {
                problem = "batch offsets overlap"
            } else if try !body(batch, header) {
                return
            }
            if problem == nil { (at, next) = (at + header.sizeInBytes, header.nextOffset) }
        } catch {
            problem = "\(error)"
        }
        if let problem { throw ReadFailure(corruption: problem, at: next) }
    }
}

/// Reads the batches from an offset on.
final class SequentialRead {
    /// Larger buffers cost page faults, because malloc returns them to the system.
    private static let bytesMax: Int = 120 << 10
    private static let decodedBytesMax: Int = 2 << 20

    let offset: Int64
    /// Nothing below is left to read.
    private(set) var end: Int64
    private(set) var batches: [TaskBatch] = []
    private(set) var failure: ReadFailure?
    private let reader: TieredReader
    private let bound: Int64
    let readsCommitted: Bool

    init(_ reader: TieredReader, from offset: Int64, bound: Int64, readsCommitted: Bool) {
        (self.reader, self.offset, end) = (reader, offset, offset)
        (self.bound, self.readsCommitted) = (bound, readsCommitted)
    }

    func run(_ objects: RemoteObjects) throws(RemoteError) {
        let found: (bytes: [UInt8], aborted: [AbortedTransaction])
        do throws(RemoteError) {
            found = try reader.batches(
                from: Offset(offset), maxBytes: Self.bytesMax, bound: Offset(bound),
                tellsAborted: readsCommitted, objects)
        } catch {
            if case .pending = error { throw error }
            failure = ReadFailure(error, at: offset)
            return
        }
        // Compaction has removed everything up to the bound.
        if found.bytes.isEmpty { end = bound }
        do throws(ReadFailure) { try decode(found.bytes, aborted: found.aborted[...]) } catch {
            if batches.isEmpty { failure = error }
        }
    }

    private func decode(_ bytes: [UInt8], aborted: ArraySlice<AbortedTransaction>) throws(ReadFailure) {
        var (upcoming, abortedProducers, decodedBytes) = (aborted, Set<Int64>(), 0)
        let scratch = CodecScratch()
        try forEachBatch(in: bytes, from: offset, bound: bound) { batch, header throws(RecordError) in
            while let next = upcoming.first, next.firstOffset.value <= header.lastOffset {
                abortedProducers.insert(upcoming.removeFirst().producerID)
            }
            let isAborted = header.isTransactional && abortedProducers.contains(header.producerID)
            if isAborted, TransactionMarker(batch, header)?.isCommit == false {
                abortedProducers.remove(header.producerID)
            }
            let isSkipped =
                header.isControl || header.recordCount == 0
                || isAborted && !Canary.deliversAbortedRecords.isChosen
            batches.append(isSkipped ? TaskBatch(skipping: header) : try TaskBatch(batch, header, scratch))
            end = header.nextOffset
            decodedBytes += batches[batches.count - 1].byteCount
            return decodedBytes < Self.decodedBytesMax
        }
    }
}

/// Reads single records again, for a redelivery, a scheduled delivery or a dead letter.
final class ScatteredRead {
    private static let keptBytesMax: Int = 2 << 20
    private static let stepBytes: Int = 1 << 20
    /// Bounds the delay of the first record.
    private static let stepsMax: Int = 16

    private(set) var batches: [TaskBatch] = []
    private(set) var found: [Int64] = []
    /// Retention or compaction has removed these.
    private(set) var missing: [Int64] = []
    /// Records of aborted transactions, with `readsCommitted`.
    private(set) var aborted: [Int64] = []
    /// The first of the offsets that could not be read. The others are read nevertheless.
    private(set) var failure: ReadFailure?
    private var wanted: ArraySlice<Int64>
    private var keptBytes: Int = 0
    private var stepCount: Int = 0
    private let reader: TieredReader
    private let bound: Int64
    private let readsCommitted: Bool
    private let scratch: CodecScratch = CodecScratch()

    /// - Parameter offsets: ascending, and below `bound`. The last ones may be left unread.
    init(_ reader: TieredReader, offsets: [Int64], bound: Int64, readsCommitted: Bool = false) {
        (self.reader, wanted, self.bound, self.readsCommitted) = (reader, offsets[...], bound, readsCommitted)
    }

    func run(_ objects: RemoteObjects) throws(RemoteError) {
        var readBytes = 0
        while let offset = wanted.first, readBytes < Self.stepBytes, keptBytes < Self.keptBytesMax {
            let read = Result { () throws(RemoteError) in
                try reader.batches(
                    from: Offset(offset), maxBytes: 1, bound: Offset(bound), tellsAborted: readsCommitted,
                    objects)
            }
            if case .failure(.pending) = read {
                // The records that were found do not wait for the bucket.
                if found.isEmpty { throw .pending }
                return
            }
            do throws(ReadFailure) { readBytes += try add(read, at: offset) + 1024 } catch {
                failure = failure ?? error
                wanted.removeFirst()
                readBytes += 64 << 10
            }
        }
        stepCount += 1
        if !wanted.isEmpty, keptBytes < Self.keptBytesMax, stepCount < Self.stepsMax { throw .pending }
    }

    /// - Returns: the bytes that it has read.
    private func add(
        _ read: Result<(bytes: [UInt8], aborted: [AbortedTransaction]), RemoteError>, at offset: Int64
    ) throws(ReadFailure) -> Int {
        var (bytes, transactions): ([UInt8], [AbortedTransaction]) = ([], [])
        do throws(RemoteError) { (bytes, transactions) = try read.get() } catch {
            guard offset < reader.startOffset.value else { throw ReadFailure(error, at: offset) }
        }
        if bytes.isEmpty { missing.append(wanted.removeFirst()) }
        try forEachBatch(in: bytes, from: offset, bound: bound) { span, header throws(RecordError) in
            let covered = wanted.prefix { $0 <= header.lastOffset }
            if header.isTransactional, !header.isControl, offset >= header.baseOffset,
                transactions.contains(where: {
                    $0.producerID == header.producerID && $0.firstOffset.value <= header.baseOffset
                })
            {
                aborted += covered
                wanted = wanted.dropFirst(covered.count)
                return false
            }
            let isSkipped = header.isControl || header.recordCount == 0
            let batch =
                isSkipped
                ? TaskBatch(skipping: header) : try TaskBatch(span, header, wanted: covered, scratch)
            for offset in covered {
                batch.index(of: offset) == nil ? missing.append(offset) : found.append(offset)
            }
            wanted = wanted.dropFirst(covered.count)
            batches.append(batch)
            keptBytes += batch.byteCount
            return false
        }
        return bytes.count
    }
}
