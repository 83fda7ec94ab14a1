import Ports
import Records
package import Vocabulary

/// One round of compaction: of each key the last record stays, and the offsets as they are. In steps of about a MiB; the log is written to and read
/// meanwhile.
///
///     gathering        where each key's last record is, as far as memory allows
///     rewriting        some segments at a time: to one file, synced; then in their place
///
/// Small segments come together in one: else what is left of busy logs would be ever more files.
package struct LogCompaction {
    /// How a segment gets its place: under the partition's lock.
    package typealias Replace = (_ body: (Log) throws(LogError) -> Bool) throws(LogError) -> Bool

    /// Segments that are becoming one.
    private struct Rewrite {
        let old: Range<Int>
        let fresh: Segment
        /// Where it is: in which of the old ones, and there.
        var segment: Int
        var position: Int64 = 0
        var hasChanged: Bool
    }

    private let reader: LogReader
    private let disk: any Disk
    private let plan: Log.CompactionPlan
    private let now: Timestamp
    private let last: LastOffsets
    /// Nil until they are read.
    private var aborted: AbortedTransactions?
    /// Producers with records of the transaction at hand that have stayed: its marker stays, too.
    private var producersWithRecords: Set<Int64> = []
    private var gathered: Offset
    private var isGathering = true
    private var nextSegment = 0
    private var rewrite: Rewrite?
    private let scratch = CodecScratch()

    package private(set) var bytesBefore: Int64 = 0
    package private(set) var bytesAfter: Int64 = 0
    /// Read and written so far.
    package private(set) var byteCount: Int64 = 0
    /// Up to there each key is left once.
    package var reached: Offset { gathered }

    private static let chunk = 1 << 20
    private static let unpackedBytesMax = 256 << 20

    /// - Parameter bytesMax: of memory for the keys, `log.cleaner.dedupe.buffer.size`.
    package init(_ plan: Log.CompactionPlan, _ reader: LogReader, bytesMax: Int, now: Timestamp) {
        self.plan = plan
        self.reader = reader
        self.now = now
        disk = reader.disk
        last = LastOffsets(bytesMax: bytesMax)
        gathered = plan.dirtyFrom
    }

    /// - Returns: whether there is more to do. After an error nothing is left of what was begun.
    package mutating func step(_ replace: Replace) throws(LogError) -> Bool {
        if isGathering {
            isGathering = try gather()
            return true
        }
        guard rewrite != nil || nextSegment < plan.segments.count && plan.segments[nextSegment].baseOffset < gathered else { return false }
        do {
            try rewriteMore(replace)
            return true
        } catch {
            giveUp()
            throw switch error {
            // Retention may have been there meanwhile.
            case let error as DiskError: error.reason == .notFound ? .stale : .disk(error)
            case let error as LogError: error
            default: .corrupted(path: plan.topicPartition.description, offset: gathered, position: -1, detail: "\(error)")
            }
        }
    }

    /// Nothing is left of what was begun.
    package mutating func giveUp() {
        guard let rewrite else { return }
        self.rewrite = nil
        rewrite.fresh.close(disk)
        discard(rewrite.old)
    }

    // MARK: - Which records stay

    private mutating func gather() throws(LogError) -> Bool {
        guard let end = plan.segments.last?.endOffset, gathered < end else { return false }
        if aborted == nil {
            do throws(DiskError) { aborted = try AbortedTransactions(plan.abortedIndexes, below: end, disk) } catch {
                throw error.reason == .notFound ? .stale : .disk(error)
            }
        }
        let bytes = try reader.batches(from: gathered, maxBytes: Self.chunk)
        byteCount += Int64(bytes.count)
        var at = 0
        do throws(RecordError) {
            while at < bytes.count {
                let header = try BatchHeader(bytes.span.bytes, at: at)
                // The rest has its turn in the next round. One batch has room always, or there would be none.
                guard header.lastOffset < end.value, Int(header.recordCount) <= last.room || last.count == 0 else { return false }
                let batch = bytes.span.bytes.extracting(at..<at + header.sizeInBytes)
                try check(batch, header)
                if !header.isControl, aborted?[header] == nil { try note(batch, header) }
                at += header.sizeInBytes
                gathered = Offset(header.nextOffset)
            }
        } catch {
            throw .corrupted(path: plan.topicPartition.description, offset: gathered, position: -1, detail: "\(error)")
        }
        if bytes.isEmpty { gathered = end }
        return gathered < end
    }

    /// What has rotted must not get a checksum that says otherwise.
    private func check(_ batch: RawSpan, _ header: BatchHeader) throws(RecordError) {
        guard batch.withUnsafeBytes({ batchChecksumHolds($0, header: header) }) else {
            throw .badChecksum(stored: header.crc, computed: batch.extracting(21..<header.sizeInBytes).withUnsafeBytes { crc32c($0) })
        }
    }

    private mutating func note(_ batch: RawSpan, _ header: BatchHeader) throws(RecordError) {
        var found: [(key: Range<Int>, offset: Int64)] = []
        try withPayload(of: batch, header: header, limit: Self.unpackedBytesMax, scratch: scratch) { payload throws(RecordError) in
            found.removeAll(keepingCapacity: true)
            try forEachRecord(in: payload, count: header.recordCount) { record throws(RecordError) in
                if let key = record.key { found.append((key, header.offset(of: record))) }
            }
            payload.withUnsafeBytes { bytes in
                for (key, offset) in found { last.set(UnsafeRawBufferPointer(rebasing: bytes[key]), offset) }
            }
        }
    }

    // MARK: - Segments anew

    private mutating func rewriteMore(_ replace: Replace) throws {
        if rewrite == nil { rewrite = try begin() }
        guard var current = rewrite else { return }
        let old = plan.segments[current.segment]
        if current.position < old.size {
            let count = try copy(old, from: current.position, to: current.fresh, &current.hasChanged)
            guard count > 0 else {
                throw LogError.corrupted(path: old.path, offset: old.baseOffset, position: current.position, detail: "it ends within a batch")
            }
            current.position += count
        } else if current.segment + 1 < current.old.upperBound {
            (current.segment, current.position) = (current.segment + 1, 0)
        } else {
            return try finish(current, replace)
        }
        rewrite = current
    }

    /// As many as fit into one segment, as they are now.
    private func begin() throws -> Rewrite {
        let first = plan.segments[nextSegment]
        var (end, size) = (nextSegment + 1, first.size)
        while end < plan.segments.count, plan.segments[end].baseOffset < gathered {
            size += plan.segments[end].size
            guard size <= min(plan.config.segmentBytes, Int64(Int32.max)),
                plan.segments[end].endOffset.value - first.baseOffset.value <= Int64(Int32.max)
            else { break }
            end += 1
        }
        let fresh = try Segment.create(disk, directory, first.baseOffset, suffix: LogPaths.cleaned, now: now)
        return Rewrite(old: nextSegment..<end, fresh: fresh, segment: nextSegment, hasChanged: end > nextSegment + 1)
    }

    private mutating func finish(_ current: Rewrite, _ replace: Replace) throws {
        let old = plan.segments[current.old]
        let fresh = current.fresh
        let sizeBefore = old.reduce(0) { $0 + $1.size }
        bytesBefore += sizeBefore
        bytesAfter += current.hasChanged ? fresh.size : sizeBefore
        nextSegment = current.old.upperBound
        guard current.hasChanged else { return giveUp() }
        try fresh.seal(disk)
        for file in fresh.files { try disk.sync(.file(file)) }
        let time = now
        var manifest: (file: FileID?, generation: Int) = (nil, 0)
        defer { if let file = manifest.file { disk.close(file) } }
        // From here on a start finishes it.
        let isAnnounced = try replace { log throws(LogError) in
            do throws(DiskError) {
                guard try log.announce(old, as: fresh) else { return false }
                manifest = (try log.manifest.openNewest(), log.manifest.generation)
                return true
            } catch {
                throw .disk(error)
            }
        }
        guard isAnnounced else { return giveUp() }
        // The manifest must allow the new segment before the old ones disappear.
        if let file = manifest.file { try disk.sync(.file(file)) }
        try disk.sync(.directory(directory))
        let isPlaced = try replace { log throws(LogError) in
            do throws(DiskError) {
                try log.manifest.remove(before: manifest.generation)
                return try log.replace(old, now: time)
            } catch {
                throw .disk(error)
            }
        }
        if isPlaced {
            rewrite = nil
            fresh.close(disk)
        } else {
            giveUp()
        }
        try disk.sync(.directory(directory))
    }

    private var directory: String { plan.topicPartition.description }

    /// Copies what stays of about a MiB.
    /// - Returns: how many bytes of the old segment that was.
    private mutating func copy(_ old: SegmentView, from start: Int64, to fresh: Segment, _ hasChanged: inout Bool) throws -> Int64 {
        var bytes = try disk.readBytes(old.log, at: start, count: Int(min(Int64(Self.chunk), old.size - start)))
        let first = try BatchHeader(bytes.span.bytes, at: 0)
        if first.sizeInBytes > bytes.count { bytes = try disk.readBytes(old.log, at: start, count: first.sizeInBytes) }
        var at = 0
        var out: [UInt8] = []
        while bytes.count - at >= BatchHeader.byteCount {
            let header = try BatchHeader(bytes.span.bytes, at: at)
            guard header.sizeInBytes <= bytes.count - at else { break }
            let batch = bytes.span.bytes.extracting(at..<at + header.sizeInBytes)
            switch try keep(batch, header) {
            case .unchanged:
                noteRecords(header, count: header.recordCount, in: fresh)
                fresh.note(header, at: fresh.size + Int64(out.count), interval: plan.config.indexIntervalBytes)
                batch.withUnsafeBytes { out.append(contentsOf: $0) }
            case .changed(let less):
                hasChanged = true
                let left = try BatchHeader(less.span.bytes, at: 0)
                noteRecords(left, count: left.recordCount, in: fresh)
                fresh.note(left, at: fresh.size + Int64(out.count), interval: plan.config.indexIntervalBytes)
                out += less
            case .empty: hasChanged = true
            }
            at += header.sizeInBytes
        }
        try disk.writeBytes(out, to: fresh.log, at: fresh.size)
        fresh.size += Int64(out.count)
        byteCount += Int64(at + out.count)
        return Int64(at)
    }

    /// The batch stays, with so many records.
    private mutating func noteRecords(_ header: BatchHeader, count: Int32, in fresh: Segment) {
        guard header.isTransactional else { return }
        if header.isControl {
            producersWithRecords.remove(header.producerID)
            if let entry = aborted?[header], entry.lastOffset == header.baseOffset { fresh.aborted.append(entry) }
        } else if count > 0 {
            producersWithRecords.insert(header.producerID)
        }
    }

    /// A marker may go once nothing is left that it ends, and readers that are on their way have passed it.
    private func keepMarker(_ batch: RawSpan, _ header: BatchHeader) throws(RecordError) -> FilteredBatch {
        let isLast = header.nextOffset == plan.segments.last?.endOffset.value
        if isLast || producersWithRecords.contains(header.producerID) || TransactionMarker(batch, header) == nil { return .unchanged }
        if header.hasDeleteHorizon { return header.baseTimestamp <= now.milliseconds ? .empty : .unchanged }
        return try filter(
            batch, header, deleteHorizon: now.milliseconds.adding(plan.config.deleteRetentionMs), keepsEmpty: true, limit: Self.unpackedBytesMax,
            scratch: scratch
        ) { _, _ in true }
    }

    private func keep(_ batch: RawSpan, _ header: BatchHeader) throws(RecordError) -> FilteredBatch {
        try check(batch, header)
        // What came later has not been compared yet: an older value could outlive the mark that deletes it.
        if header.baseOffset >= gathered.value { return .unchanged }
        if header.isControl { return try keepMarker(batch, header) }
        let isAborted = aborted?[header] != nil
        let isOver = header.hasDeleteHorizon && header.baseTimestamp <= now.milliseconds
        var hasTombstone = false
        func stays(_ record: RecordView, _ payload: RawSpan) -> Bool {
            guard !isAborted, let key = record.key else { return false }
            let offset = header.offset(of: record)
            let latest = payload.withUnsafeBytes { last[UnsafeRawBufferPointer(rebasing: $0[key])] }
            if let latest, offset < latest { return false }
            if record.value == nil {
                if isOver { return false }
                hasTombstone = true
            }
            return true
        }
        // Where nothing follows yet the end of the log could not be reached without it.
        let isLast = header.nextOffset == plan.segments.last?.endOffset.value
        let staysEmpty = isLast || header.producerID >= 0 && plan.producers[header.producerID] == header.lastOffset
        let found = try filter(
            batch, header, deleteHorizon: nil, keepsEmpty: staysEmpty, limit: Self.unpackedBytesMax, scratch: scratch, keeps: stays)
        // Readers that are on their way see the tombstone for a while: from now on its time runs.
        guard hasTombstone, !header.hasDeleteHorizon else { return found }
        return try filter(
            batch, header, deleteHorizon: now.milliseconds.adding(plan.config.deleteRetentionMs), keepsEmpty: staysEmpty,
            limit: Self.unpackedBytesMax, scratch: scratch, keeps: stays)
    }

    private func discard(_ old: Range<Int>) {
        let base = plan.segments[old.lowerBound].baseOffset
        for suffix in [".log", ".index", ".timeindex", ".txnindex"] { try? disk.remove(LogPaths.file(directory, base, suffix) + LogPaths.cleaned) }
        // Where the old ones could not be put back it is all there is, and a start puts it in place.
        guard disk.exists(plan.segments[old.lowerBound].path) else { return }
        try? disk.remove(LogPaths.compacted(directory, base..<plan.segments[old.upperBound - 1].endOffset))
    }
}
