import Ports
import Records
package import Vocabulary

/// One round of compaction: of each key the last record stays, and the offsets as they are. In steps of about a MiB; the log is written to and read
/// meanwhile.
///
///     gathering        where each key's last record is, as far as memory allows
///     rewriting        some segments at a time: to one file, synced; then in their place
///
/// Small segments come together in one: else what is left of busy logs would be ever more files. One that would outgrow its index is
/// split: the batches that no longer fit are copied unchanged to a second segment, which the next round compacts.
package struct LogCompaction {
    /// How a segment gets its place: under the partition's lock.
    package typealias Replace = (_ body: (Log) throws(LogError) -> Bool) throws(LogError) -> Bool

    /// Segments that are becoming one.
    private struct Rewrite {
        var old: Range<Int>
        let fresh: Segment
        /// After a split, the segment that follows `fresh`.
        var rest: Segment?
        /// Where it is: in which of the old ones, and there.
        var segment: Int
        var position: Int64 = 0
        var hasChanged: Bool
        var order: BatchOrder
    }

    private let reader: LogReader
    private let disk: any Disk
    private let plan: CompactionPlan
    private let now: Timestamp
    private let bytesMax: Int
    /// Created by the first step, which reads the aborted transactions.
    private var filter: CompactionFilter?
    private var gathered: Offset
    /// Where the index of aborted transactions must be verified, before it removes any record.
    private var unverified: (start: Offset, next: Offset, end: Offset) = (0, 0, 0)
    private var aborts: AbortedIndexCheck = AbortedIndexCheck()
    private var isGathering = true
    private var nextSegment = 0
    private var rewrite: Rewrite?
    /// A batch did not fit, so this round filters no more.
    private var hasOverflowed = false
    /// What an index can address.
    var segmentBytesMax = Int64(Int32.max)

    package private(set) var bytesBefore: Int64 = 0
    package private(set) var bytesAfter: Int64 = 0
    /// Read and written so far.
    package private(set) var byteCount: Int64 = 0

    /// The memory of the keys.
    package var keyBytes: Int { filter?.keyBytes ?? 0 }

    private static let chunk = 1 << 20

    /// - Parameter bytesMax: of memory for the keys, `log.cleaner.dedupe.buffer.size`.
    package init(_ plan: CompactionPlan, _ reader: LogReader, bytesMax: Int, now: Timestamp) {
        self.plan = plan
        self.reader = reader
        self.now = now
        disk = reader.disk
        self.bytesMax = bytesMax
        gathered = plan.reason == .repair ? plan.end : plan.dirtyFrom
    }

    /// - Returns: whether there is more to do. After an error nothing is left of what was begun.
    package mutating func step(_ replace: Replace) throws(LogError) -> Bool {
        if isGathering {
            isGathering = try gather()
            return true
        }
        guard rewrite != nil || nextSegment < plan.segments.count && plan.segments[nextSegment].baseOffset < gathered else {
            try recordProgress(replace)
            return false
        }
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
        for segment in segments(of: rewrite) { segment.close(disk) }
        discard(rewrite)
    }

    // MARK: - Which records stay

    private mutating func gather() throws(LogError) -> Bool {
        let end = plan.end
        if filter == nil {
            do throws(DiskError) {
                let aborted = try AbortedTransactions(plan.abortedIndexes, below: end, disk)
                filter = CompactionFilter(plan, aborted: aborted, bytesMax: bytesMax, now: now)
                if plan.reason != .repair, !plan.abortedIndexes.isEmpty {
                    let extent = aborted.extent ?? (start: gathered, end: end)
                    let start: Offset = max(min(extent.start, gathered), reader.startOffset)
                    unverified = (start, start, min(max(extent.end, end), reader.endOffset))
                }
            } catch {
                throw error.reason == .notFound ? .stale : .disk(error)
            }
        }
        guard try verifyAborted() else { return true }
        guard gathered < end else { return false }
        let bytes: [UInt8]
        // Retention or DeleteRecords has moved the log start.
        do throws(LogError) { bytes = try reader.batches(from: gathered, maxBytes: Self.chunk) } catch {
            if case .offsetOutOfRange = error { throw .stale }
            throw error
        }
        byteCount += Int64(bytes.count)
        var (at, order) = (0, BatchOrder(from: gathered))
        do throws(RecordError) {
            while at < bytes.count {
                let header = try BatchHeader(bytes.span.bytes, at: at)
                // The last segment ends in a gap.
                if at == 0, header.lastOffset >= end.value { gathered = end }
                guard header.lastOffset < end.value, filter!.hasRoom(for: header) else { return false }
                guard header.sizeInBytes <= bytes.count - at else { throw .truncated(at: bytes.count) }
                guard order.accepts(header, before: end) else { break }
                try index(bytes.span.bytes.extracting(at..<at + header.sizeInBytes), header)
                at += header.sizeInBytes
                gathered = Offset(header.nextOffset)
            }
        } catch {
            throw .corrupted(path: plan.topicPartition.description, offset: gathered, position: -1, detail: "\(error)")
        }
        if at < bytes.count { throw order.error(path: directory) }
        if bytes.isEmpty { gathered = end }
        return gathered < end
    }

    /// - Returns: false if there is more to verify.
    private mutating func verifyAborted() throws(LogError) -> Bool {
        let limit: Int64 = byteCount + Int64(Self.chunk)
        while unverified.next < unverified.end {
            if byteCount >= limit { return false }
            let found: LogReader.Soundness
            do { found = try reader.check(from: unverified.next, upTo: unverified.end, maxBytes: Self.chunk, checksEpochs: false, &aborts) } catch {
                if case .disk(let cause) = error, cause.reason == .notFound { throw .stale }
                throw error
            }
            switch found {
            case .sound(let end, let count): (unverified.next, byteCount) = (max(end, unverified.next + 1), byteCount + Int64(count))
            case .damaged(let damage, _): throw .corrupted(path: damage.path, offset: damage.offset, position: damage.position, detail: "invalid batch")
            case .corruptAbortedIndex(let path, _): throw .corrupted(path: path, offset: unverified.start, position: -1, detail: "it does not match the transaction markers")
            }
        }
        return true
    }

    private mutating func index(_ batch: RawSpan, _ header: BatchHeader) throws(RecordError) {
        try check(batch, header)
        try filter?.index(batch, header)
    }

    /// What has rotted must not get a checksum that says otherwise.
    private func check(_ batch: RawSpan, _ header: BatchHeader) throws(RecordError) {
        guard batch.withUnsafeBytes({ batchChecksumHolds($0, header: header) }) else {
            throw .badChecksum(stored: header.crc, computed: batch.extracting(21..<header.sizeInBytes).withUnsafeBytes { crc32c($0) })
        }
    }

    // MARK: - Segments anew

    private mutating func rewriteMore(_ replace: Replace) throws {
        if rewrite == nil { rewrite = try begin() }
        guard var current = rewrite else { return }
        let old = plan.segments[current.segment]
        if current.position < old.size {
            let (count, overflow) = try copy(old, from: current.position, to: current.rest ?? current.fresh, &current.hasChanged, &current.order)
            guard count > 0 || overflow != nil else {
                throw LogError.corrupted(path: old.path, offset: old.baseOffset, position: current.position, detail: "the segment ends in the middle of a batch")
            }
            current.position += count
            if let overflow {
                (hasOverflowed, current.hasChanged) = (true, true)
                current.old = current.old.lowerBound..<current.segment + (current.position == 0 ? 0 : 1)
                rewrite = current
                if current.position == 0 { return try finish(current, replace) }
                current.rest = try Segment.create(disk, directory, overflow, suffix: LogPaths.cleaned, now: now)
            }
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
        // A repair also runs on logs that retention deletes segment by segment.
        while plan.reason != .repair, end < plan.segments.count, plan.segments[end].baseOffset < gathered {
            size += plan.segments[end].size
            // Half, because recompression and delete horizons can enlarge batches.
            guard size <= min(plan.config.segmentBytes, segmentBytesMax / 2 + 1),
                plan.segments[end].endOffset.value - first.baseOffset.value <= Int64(Int32.max)
            else { break }
            end += 1
        }
        let fresh = try Segment.create(disk, directory, first.baseOffset, suffix: LogPaths.cleaned, now: now)
        return Rewrite(old: nextSegment..<end, fresh: fresh, segment: nextSegment, hasChanged: end > nextSegment + 1, order: BatchOrder(from: first.baseOffset))
    }

    private mutating func finish(_ current: Rewrite, _ replace: Replace) throws {
        let old = plan.segments[current.old]
        let fresh = current.fresh
        let sizeBefore = old.reduce(0) { $0 + $1.size }
        bytesBefore += sizeBefore
        bytesAfter += current.hasChanged ? fresh.size + (current.rest?.size ?? 0) : sizeBefore
        nextSegment = current.old.upperBound
        guard current.hasChanged else { return giveUp() }
        for segment in segments(of: current) {
            try segment.seal(disk)
            for file in segment.files { try disk.sync(.file(file)) }
        }
        let split = current.rest?.baseOffset
        if let rest = current.rest {
            try disk.rename(rest.path + LogPaths.cleaned, to: rest.path + LogPaths.split)
            try disk.sync(.directory(directory))
        }
        if let removed = filter?.takeRemoved(), !Canary.tombstonesIgnoreReplicas.isChosen { try recordRemoval(below: removed, replace) }
        let time = now
        var manifest: (file: FileID?, generation: Int) = (nil, 0)
        defer { if let file = manifest.file { disk.close(file) } }
        // From here on a start finishes it.
        let isAnnounced = try replace { log throws(LogError) in
            do throws(DiskError) {
                guard log.compaction.truncationCount == plan.truncationCount, try log.store.prepareReplacement(of: old, by: fresh, splitAt: split) else { return false }
                manifest = (try log.store.manifest.openNewest(), log.store.manifest.generation)
                return true
            } catch {
                throw .disk(error)
            }
        }
        // The round must end: it would go on to remove the tombstones and markers of records that have stayed.
        guard isAnnounced else { throw LogError.stale }
        // The manifest must allow the new segment before the old ones disappear.
        if let file = manifest.file { try disk.sync(.file(file)) }
        try disk.sync(.directory(directory))
        let isPlaced = try replace { log throws(LogError) in
            do throws(DiskError) {
                try log.store.manifest.remove(before: manifest.generation)
                return try log.replace(old, now: time)
            } catch {
                throw .disk(error)
            }
        }
        guard isPlaced else {
            giveUp()
            try disk.sync(.directory(directory))
            throw LogError.stale
        }
        rewrite = nil
        for segment in segments(of: current) { segment.close(disk) }
        try disk.sync(.directory(directory))
        if hasOverflowed { throw LogError.stale }
    }

    private func segments(of rewrite: Rewrite) -> [Segment] { [rewrite.fresh] + (rewrite.rest.map { [$0] } ?? []) }

    private var directory: String { plan.topicPartition.description }

    /// Copies what stays of about a MiB.
    /// - Returns: how many bytes of the old segment that was, and the offset of the next batch if that does not fit.
    private mutating func copy(
        _ old: SegmentView, from start: Int64, to fresh: Segment, _ hasChanged: inout Bool, _ order: inout BatchOrder
    ) throws -> (count: Int64, overflow: Offset?) {
        var bytes = try disk.readBytes(old.log, at: start, count: Int(min(Int64(Self.chunk), old.size - start)))
        let first = try BatchHeader(bytes.span.bytes, at: 0)
        guard Int64(first.sizeInBytes) <= old.size - start else { return (0, nil) }
        if first.sizeInBytes > bytes.count { bytes = try disk.readBytes(old.log, at: start, count: first.sizeInBytes) }
        var at = 0
        var out: [UInt8] = []
        var overflow: Offset?
        while bytes.count - at >= BatchHeader.byteCount {
            let header = try BatchHeader(bytes.span.bytes, at: at)
            guard header.sizeInBytes <= bytes.count - at else { break }
            let batch = bytes.span.bytes.extracting(at..<at + header.sizeInBytes)
            let kept = try keep(batch, header)
            let keptBytes =
                switch kept {
                case .unchanged: header.sizeInBytes
                case .changed(let less): less.count
                case .empty: 0
                }
            if case let used = fresh.size + Int64(out.count), used > 0, used + Int64(keptBytes) > segmentBytesMax, !hasOverflowed {
                overflow = Offset(header.baseOffset)
                break
            }
            guard header.baseOffset >= old.baseOffset.value, order.accepts(header, before: old.endOffset) else { throw order.error(path: old.path) }
            switch kept {
            case .unchanged:
                // The entry of a compacted transaction has no records left to hide, and misleads KafkaJS.
                if !isFiltered(header), let entry = filter?.abortedEntry(endedBy: header) { fresh.aborted.append(entry) }
                fresh.note(header, at: fresh.size + Int64(out.count), interval: plan.config.indexIntervalBytes)
                batch.withUnsafeBytes { out.append(contentsOf: $0) }
            case .changed(let less):
                hasChanged = true
                let left = try BatchHeader(less.span.bytes, at: 0)
                fresh.note(left, at: fresh.size + Int64(out.count), interval: plan.config.indexIntervalBytes)
                out += less
            case .empty: hasChanged = true
            }
            at += header.sizeInBytes
        }
        try disk.writeBytes(out, to: fresh.log, at: fresh.size)
        fresh.size += Int64(out.count)
        if let range = fresh.takeWriteback() { disk.startWriteBack(fresh.log, at: range.lowerBound, count: range.count) }
        byteCount += Int64(at + out.count)
        return (Int64(at), overflow)
    }

    /// Later batches have not been indexed: an older value could outlive the tombstone that deletes it.
    private func isFiltered(_ header: BatchHeader) -> Bool { plan.reason != .repair && !hasOverflowed && header.baseOffset < gathered.value }

    private mutating func keep(_ batch: RawSpan, _ header: BatchHeader) throws(RecordError) -> FilteredBatch {
        try check(batch, header)
        guard isFiltered(header) else {
            return header.isEmptyWithCodec ? .changed(emptyBatch(like: header)) : .unchanged
        }
        return try filter!.apply(to: batch, header)
    }

    /// Makes the removal durable in the log's history before the segment is replaced. The fsyncs run without the log's lock.
    private func recordRemoval(below offset: Offset, _ replace: Replace) throws {
        var (old, isStored, path) = (RemovalHistory(), false, "")
        _ = try replace { log throws(LogError) in
            (old, isStored, path) = (log.compaction.removals, log.compaction.areRemovalsStored, log.removalsPath)
            return true
        }
        let new = old.removing(below: offset, now: now)
        if isStored {
            let file = try disk.writeWhole(path + LogPaths.cleaned, new.encode())
            defer { disk.close(file) }
            try disk.sync(.file(file))
        }
        _ = try replace { log throws(LogError) in
            guard log.compaction.removals == old, log.compaction.areRemovalsStored == isStored, log.compaction.truncationCount == plan.truncationCount else { throw .stale }
            do throws(DiskError) { if isStored { try disk.rename(path + LogPaths.cleaned, to: path) } } catch { throw .disk(error) }
            log.compaction.setRemovals(new, isStored: isStored)
            return true
        }
        if isStored { try disk.sync(.directory(directory)) }
    }

    private func recordProgress(_ replace: Replace) throws(LogError) {
        if plan.reason == .repair { return }
        let progress = CompactionProgress(cleanOffset: min(gathered, plan.end), isUnfinished: gathered < plan.end, pending: filter?.pending ?? [])
        _ = try replace { log throws(LogError) in
            guard log.compaction.truncationCount == plan.truncationCount else { throw .stale }
            do throws(DiskError) { try log.setProgress(progress) } catch { throw .disk(error) }
            return true
        }
    }

    private func discard(_ rewrite: Rewrite) {
        for segment in segments(of: rewrite) {
            for suffix in [".log", ".index", ".timeindex", ".txnindex"] { try? disk.remove(LogPaths.file(directory, segment.baseOffset, suffix) + LogPaths.cleaned) }
        }
        // Where the old ones could not be put back it is all there is, and a start puts it in place.
        guard disk.exists(rewrite.fresh.path) else { return }
        let compacted = LogPaths.compacted(directory, rewrite.fresh.baseOffset..<(rewrite.rest?.baseOffset ?? plan.segments[rewrite.old.upperBound - 1].endOffset))
        guard let rest = rewrite.rest else { return (try? disk.remove(compacted)) ?? () }
        if disk.exists(rest.path) { return }
        // A crash must never leave the first half of a split without the second.
        for path in [compacted, rest.path + LogPaths.split] {
            guard (try? disk.sync(.directory(directory))) != nil, (try? disk.remove(path)) != nil else { return }
        }
    }
}
