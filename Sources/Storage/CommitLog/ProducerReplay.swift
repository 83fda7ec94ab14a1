import Ports
import Records
import Vocabulary

/// Rebuilds producer state and the indexes of aborted transactions from snapshots and batches.
struct ProducerReplay {
    struct Rebuilt {
        var producers: ProducerStates = ProducerStates()
        var corruptSnapshots: Int = 0
        var scannedBytes: Int64 = 0
    }

    private let store: SegmentStore
    private let segments: SegmentList
    private let isCompacted: Bool
    /// What the log knew before the replay.
    private let times: AppendTimes
    private let now: Timestamp

    init(_ log: Log, now: Timestamp) {
        (store, segments, isCompacted, self.now) = (log.store, log.segments, log.config.cleanupCompact, now)
        times = log.sequencer.producers.times
    }

    private var disk: any Disk { store.disk }

    /// The state at the log's end. Removes unusable snapshots.
    /// - Parameter abortedFrom: abort markers from this offset on are indexed again.
    func rebuild(from snapshots: inout SnapshotFiles, abortedFrom: Offset) throws(DiskError) -> Rebuilt {
        try truncateAbortedIndexes(to: abortedFrom)
        var (rebuilt, start, times) = (Rebuilt(), segments[0].baseOffset, times)
        for offset in snapshots.offsets.reversed() {
            // The batches between an older snapshot and the first segment cannot be replayed.
            if segments[0].baseOffset <= offset, offset <= segments.logEnd {
                if let states = try snapshots.read(at: offset, in: store, now: now) {
                    if states.times.end > times.end { times = states.times }
                    // A snapshot does not list aborted transactions.
                    if offset > max(abortedFrom, segments[0].baseOffset) { continue }
                    (rebuilt.producers, start) = (states, offset)
                    break
                }
                rebuilt.corruptSnapshots += 1
            }
            try snapshots.remove(in: store) { $0 == offset }
        }
        try verifyOpenTransactions(of: &rebuilt.producers, below: start)
        rebuilt.scannedBytes = try replay(
            from: start, into: &rebuilt.producers, abortedFrom: abortedFrom, times)
        return rebuilt
    }

    func rebuildAbortedIndexes() throws(DiskError) {
        for segment in segments { try segment.aborted.truncate(toCount: 0, disk) }
        var states = ProducerStates()
        _ = try replay(from: segments[0].baseOffset, into: &states, abortedFrom: 0, .allExpired)
    }

    /// The offset of the last abort marker, or -1.
    func lastAborted() throws(DiskError) -> Int64 {
        try segments.last { $0.abortedCount > 0 }?.aborted.last(disk)?.lastOffset ?? -1
    }

    private func truncateAbortedIndexes(to offset: Offset) throws(DiskError) {
        for segment in segments.reversed() where segment.abortedCount > 0 {
            // Its entries may never have been fsynced, so they are not read.
            if segment.baseOffset >= offset {
                try segment.aborted.truncate(toCount: 0, disk)
                continue
            }
            if let last = try segment.aborted.last(disk), last.lastOffset < offset.value { return }
            let kept = try segment.aborted.last(disk) { $0.lastOffset < offset.value }
            try segment.aborted.truncate(toCount: kept.map { $0.0 + 1 } ?? 0, disk)
        }
    }

    /// Corrects the state from a snapshot at `end`. Compaction may since have removed a transaction with its
    /// marker, and earlier releases let an empty batch open one. No marker would ever end either.
    func verifyOpenTransactions(of producers: inout ProducerStates, below end: Offset) throws(DiskError) {
        let open = producers.states.filter { $0.value.currentTransactionStart >= 0 }
        for (id, state) in open.sorted(by: { $0.key < $1.key })
        where !Canary.markerRemovedBeforeItsBatches.isChosen {
            let start = Offset(state.currentTransactionStart)
            guard start >= segments[0].baseOffset || isCompacted else { continue }
            let first = try firstTransactionalBatch(of: id, from: start, below: end)
            producers[id]?.currentTransactionStart = first?.value ?? -1
        }
    }

    /// The base offset of the first one with records. It is `start` if corruption prevents the search.
    private func firstTransactionalBatch(of producerID: Int64, from start: Offset, below end: Offset)
        throws(DiskError) -> Offset?
    {
        for segment in segments[segments.index(for: start)...] where segment.baseOffset < end {
            var position: Int64
            do throws(LogError) {
                position =
                    try segments.batch(at: max(start, segment.baseOffset), in: segment)?.position
                    ?? segment.size
            } catch {
                if case .disk(let error) = error { throw error }
                return start
            }
            var scanner = BatchScanner(disk: disk, file: segment.file, end: segment.size)
            while position < segment.size {
                guard case .batch(let header) = try scanner.checkedHeader(at: position) else { return start }
                if header.baseOffset >= end.value { return nil }
                if header.producerID == producerID, header.isTransactional, header.recordCount > 0 {
                    return Offset(header.baseOffset)
                }
                position += Int64(header.sizeInBytes)
            }
        }
        return nil
    }

    /// - Returns: the number of bytes scanned.
    private func replay(
        from offset: Offset, into states: inout ProducerStates, abortedFrom: Offset, _ times: AppendTimes
    )
        throws(DiskError) -> Int64
    {
        guard offset < segments.logEnd else { return 0 }
        var transactions = UnstableTransactions(open: states.openTransactions)
        var (expected, scannedBytes) = (offset.value, Int64(0))
        for segment in segments[segments.index(for: offset)...] {
            guard var position = try position(of: offset, in: segment) else { continue }
            var scanner = BatchScanner(disk: disk, file: segment.file, end: segment.size)
            while case .batch(let header) = try scanner.header(at: position) {
                defer { position += Int64(header.sizeInBytes) }
                scannedBytes += Int64(header.sizeInBytes)
                states.noteGap(from: expected, to: header)
                expected = header.nextOffset
                let time: Timestamp = times.time(of: header.lastOffset) ?? now
                states.times.append(
                    upTo: min(max(expected, states.times.end), segments.logEnd.value), at: time)
                guard header.producerID >= 0, header.baseOffset >= offset.value,
                    !Canary.forgetsProducers.isChosen
                else { continue }
                let control =
                    header.isControl ? try scanner.bytes(at: position, count: header.sizeInBytes) : nil
                let marker = control.flatMap { TransactionMarker($0.bytes, header) }
                if let change = states.note(header, marker, now: time),
                    let aborted = transactions.note(change, by: header.producerID, marker),
                    header.baseOffset >= abortedFrom.value
                {
                    segment.aborted.append(aborted)
                }
                states.dropIfExpired(after: header, in: times)
            }
            if segment !== segments.active, !segment.aborted.isFlushed {
                if try segment.flushAborted(disk) { store.syncs.directoryChanged() }
                segment.aborted.dropTail()
                if let file = segment.aborted.file { store.syncs.add(file) }
            }
        }
        return scannedBytes
    }

    /// Nil also if a corrupt batch is in the way. Readers report that, and the replay continues after it.
    private func position(of offset: Offset, in segment: Segment) throws(DiskError) -> Int64? {
        guard offset > segment.baseOffset else { return 0 }
        do { return try segments.batch(at: offset, in: segment)?.position } catch {
            if case .disk(let error) = error { throw error }
            return nil
        }
    }
}
