import BrokerRuntime
import CommitLog
import Coordinators
import Records
import Vocabulary
import Wire

/// Reads what earlier coordinators wrote, in the pool: a shard may have millions of records.
///
/// Stops at the first record that it cannot decode. Skipping one could rewind a committed offset or reverse a transaction's outcome.
final class CoordinatorLoad: Work, @unchecked Sendable {
    struct Problem: Error {
        enum Cause { case unsupported, corrupt, disk }

        let cause: Cause
        let offset: Offset
        let reason: String

        var remedy: String {
            switch cause {
            case .unsupported: "The record is intact and was probably written by a newer release. Upgrade this broker."
            case .corrupt: "Another in-sync replica takes over automatically. If there is none, start one or restore the partition from a backup."
            case .disk: "Check the disk, or stop this broker so that another replica takes over."
            }
        }
    }

    private let machine: any CoordinatorMachine
    /// What makes no sense there; nil while all is well.
    private(set) var problem: Problem?
    /// The log has changed meanwhile: it is read anew at once.
    private(set) var isStale = false
    private(set) var recordCount = 0
    private var next: Offset
    /// This leader's log ended there when it began: all behind it is this broker's own.
    private let end: Offset
    private let reader: LogReader
    private let truncationCount: Int
    private let removals: RemovalHistory.Mark
    private let now: Moment
    private let scratch = CodecScratch()

    private static let bytesAtOnce = 1 << 20
    private static let unpackedBytesMax = 256 << 20

    init(_ reader: LogReader, into machine: any CoordinatorMachine, now: Moment) {
        self.now = now
        self.machine = machine
        self.reader = reader
        truncationCount = reader.cutCount
        removals = reader.history.removals.mark
        next = reader.startOffset
        end = reader.endOffset
    }

    func step() -> Bool {
        do {
            let bytes = next < end ? try reader.batches(from: next, maxBytes: Self.bytesAtOnce) : []
            // The tombstone or marker of a record that was already replayed may be gone.
            let mark = reader.history.removals.mark
            if next < min(end, mark.offset), mark != removals { throw LogError.stale }
            guard !bytes.isEmpty else {
                machine.turn(to: now)
                return machine.prepare()
            }
            var at = 0
            while at < bytes.count {
                let header = try BatchHeader(bytes.span.bytes, at: at)
                guard header.sizeInBytes <= bytes.count - at else { throw RecordError.truncated(at: bytes.count) }
                try replay(bytes.span.bytes.extracting(at..<at + header.sizeInBytes), header)
                at += header.sizeInBytes
                next = Offset(header.nextOffset)
            }
            return true
        } catch {
            problem = error as? Problem ?? Problem(cause: Self.cause(of: error), offset: next, reason: "\(error)")
            isStale = error as? LogError == .stale || reader.cutCount != truncationCount
            return false
        }
    }

    private static func cause(of error: any Error) -> Problem.Cause {
        if case .corrupted? = error as? LogError { return .corrupt }
        return error is RecordError ? .corrupt : .disk
    }

    private func replay(_ batch: RawSpan, _ header: BatchHeader) throws(Problem) {
        guard batchChecksumHolds(batch, header: header) else { throw Problem(cause: .corrupt, offset: next, reason: "batch checksum mismatch") }
        // The checksum does not cover the base offset.
        guard header.baseOffset < reader.endOffset.value, header.lastOffset >= next.value else {
            throw Problem(cause: .corrupt, offset: next, reason: "batch has the unexpected base offset \(header.baseOffset)")
        }
        // Compaction leaves empty batches behind.
        if header.recordCount == 0 { return }
        let time: Timestamp = header.maxTimestamp > 0 ? Timestamp(milliseconds: header.maxTimestamp) : now.timestamp
        machine.turn(to: Moment(instant: now.instant, timestamp: time, expiryTime: 0))
        if header.isControl {
            guard let marker = TransactionMarker(batch, header) else {
                throw Problem(cause: .unsupported, offset: Offset(header.baseOffset), reason: "control record is not a transaction marker")
            }
            return machine.replayEnd(of: header.producerID, isCommit: marker.isCommit)
        }
        let undecodable: Problem?
        do throws(RecordError) { undecodable = try replayRecords(batch, header) } catch {
            throw Problem(cause: .unsupported, offset: Offset(header.baseOffset), reason: "\(error)")
        }
        if let undecodable { throw undecodable }
    }

    private func replayRecords(_ batch: RawSpan, _ header: BatchHeader) throws(RecordError) -> Problem? {
        let producer = header.isTransactional ? CoordinatorRecord.Producer(id: header.producerID, epoch: header.producerEpoch) : nil
        var undecodable: Problem?
        try withPayload(of: batch, header: header, limit: Self.unpackedBytesMax, scratch: scratch) { payload throws(RecordError) in
            try forEachRecord(in: payload, count: header.recordCount) { record throws(RecordError) in
                guard undecodable == nil else { return }
                let key = record.key.map { Array(payload, $0) } ?? []
                do throws(WireError) {
                    try machine.replay(CoordinatorRecord(key: key, value: record.value.map { Array(payload, $0) }, producer: producer))
                    recordCount += 1
                } catch {
                    undecodable = Problem(cause: .unsupported, offset: Offset(header.offset(of: record)), reason: "\(error)")
                }
            }
        }
        return undecodable
    }
}

extension [UInt8] {
    fileprivate init(_ span: RawSpan, _ range: Range<Int>) { self = span.extracting(range).withUnsafeBytes { [UInt8]($0) } }
}
