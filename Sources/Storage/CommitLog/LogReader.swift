package import Ports
import Synchronization
package import Vocabulary

/// What readers see of a log. Safe from any thread; waits neither for the writer nor for a disk.
///
/// The log shows here what stands for certain: a burst once it is written whole, a roll, a cut, a start that moved. The
/// lock is held for some nanoseconds at a time, and never while the disk works.
///
/// A file's bytes never change once they were shown: a file that is cut does not grow again. So a slice is sound for as long as
/// its file can be read, and where the log was cut meanwhile it ends too early, and never in another history.
package final class LogReader: Sendable {
    let disk: any Disk
    private let view = Mutex(View())

    init(disk: any Disk) { self.disk = disk }

    /// The first offset that may be read.
    package var startOffset: Offset { view.withLock { $0.startOffset } }
    /// The offset behind the last record.
    package var endOffset: Offset { view.withLock { $0.endOffset } }
    /// How often the log was cut so far.
    package var cutCount: Int { view.withLock { $0.cuts } }
    /// The leader epochs of what may be read.
    package var history: LogHistory { view.withLock { LogHistory(epochs: $0.epochs, endOffset: $0.endOffset, removals: $0.removals) } }

    /// Nil while the log is closed.
    package var appendTimes: AppendTimes? { view.withLock { $0.appendTimes } }

    /// The mark that a follower must have reached in order to keep its log.
    package var removalMark: RemovalHistory.Mark {
        view.withLock { view in
            var mark = view.removals.mark
            // A log that was copied from inside a gap does not know the gap's leader epochs, so it cannot check a follower's records there.
            if let first = view.epochs.entries.first, first.epoch > 0, first.startOffset > view.startOffset {
                mark.offset = max(mark.offset, first.startOffset + 1)
            }
            mark.offset = min(mark.offset, view.endOffset)
            return mark
        }
    }

    /// Whether the log holds batches that compaction must repair, whatever the cleanup policy.
    package var needsRepair: Bool { view.withLock { !$0.unreadable.isEmpty } }

    /// The base offset of the first segment that is one of these files.
    package func firstBaseOffset(of files: Set<FileID>) -> Offset? {
        view.withLock { $0.segments }.first { files.contains($0.log) }?.baseOffset
    }

    package enum Located: Sendable {
        /// Nothing may be read there yet, or the first batch is larger than `maxBytes`.
        case nothing
        case slice(LogSlice)
        /// Only the files can tell.
        indirect case lookUp(LogLookUp)
    }

    /// The whole batches from the one that holds `from` up to `bound`, in one segment, `maxBytes` at most. Looks only into memory.
    ///
    /// - Parameter minOneBatch: the first batch is given whole, however large it is (KIP-74).
    /// - Throws: `offsetOutOfRange`; `stale` while the log begins anew, and once it is closed.
    /// - Parameter tellsAborted: the slice says which of its transactions were aborted.
    /// - Parameter skipsUnreadable: for consumers. Skips batches that await repair, and leading empty batches.
    /// - Parameter checksEnd: checks the offsets of the last batch in the file, even if it is a recent one.
    package func locate(
        from: Offset, maxBytes: Int, bound: Offset, minOneBatch: Bool, tellsAborted: Bool = false, skipsUnreadable: Bool = false,
        verifies: Bool = false, checksEnd: Bool = false
    ) throws(LogError) -> Located {
        try view.withLock { view throws(LogError) in
            guard view.isOpen else { throw .stale }
            guard from >= view.startOffset, from <= view.endOffset else {
                throw .offsetOutOfRange(requested: from, start: view.startOffset, end: view.endOffset)
            }
            let (from, bound) = skipsUnreadable && !view.unreadable.isEmpty ? view.readable(from: from, bound: bound) : (from, bound)
            var wanted = ReadRange(
                from: from, bound: min(bound, view.endOffset), maxBytes: max(0, maxBytes),
                minOneBatch: minOneBatch, tellsAborted: tellsAborted && from.value <= view.lastAborted, skipsEmpty: skipsUnreadable,
                verifies: verifies && !view.isInTail(from))
            guard from < wanted.bound else { return .nothing }
            view.openPeriods = Self.periodsAfterFetch
            if view.closed != nil {
                wanted.tellsAborted = tellsAborted
                return .lookUp(LogLookUp(reader: self, disk: disk, wanted: wanted, segment: nil, cuts: view.cuts, hints: .init(), limit: nil, boundHints: .init()))
            }
            if !wanted.tellsAborted, !wanted.verifies, !checksEnd, let recent = view.locateRecent(wanted) { return recent }
            let index = view.segmentIndex(for: from)
            let base = view.segments[index].baseOffset
            return .lookUp(
                LogLookUp(
                    reader: self, disk: disk, wanted: wanted, segment: view.segments[index], cuts: view.cuts,
                    hints: view.places.hints(for: from, segmentBase: base),
                    limit: view.recentLimit(wanted.bound, inSegment: index),
                    boundHints: view.places.hints(for: wanted.bound, segmentBase: base)))
        }
    }

    /// Fetches do not verify the batches from here on, which were written recently.
    var tailStart: Offset { view.withLock { view in max(view.startOffset, view.places.firstRecentOffset ?? view.endOffset) } }

    /// The same with as many looks into the files as it takes.
    func read(from: Offset, maxBytes: Int, bound: Offset, minOneBatch: Bool) throws(LogError) -> LogSlice? {
        switch try locate(from: from, maxBytes: maxBytes, bound: bound, minOneBatch: minOneBatch) {
        case .nothing: nil
        case .slice(let slice): slice
        case .lookUp(let lookUp): try lookUp.run(mayWait: true)
        }
    }

    /// As far as no transaction is open, of what is committed. Readers of committed records may see what lies below.
    package func lastStableOffset(highWatermark: Offset) -> Offset {
        if Canary.showsOpenTransactions.isChosen { return highWatermark }
        return view.withLock { view in
            guard let first = view.transactions.first(highWatermark: highWatermark.value) else { return highWatermark }
            return min(max(Offset(first), view.startOffset), highWatermark)
        }
    }

    package var activeBaseOffset: Offset { view.withLock { $0.closed?.summary.activeBaseOffset ?? $0.segments.last?.baseOffset ?? 0 } }

    /// Of all segments.
    package var byteCount: Int64 { view.withLock { $0.closed?.summary.sizeBytes ?? $0.segments.reduce(0) { $0 + $1.size } } }

    /// 0 if the log has one segment, or is closed.
    package var largestInactiveSegmentBytes: Int64 { view.withLock { $0.segments.dropLast().reduce(0) { max($0, $1.size) } } }

    /// About how many bytes a fetch from `from` could give below `bound`; exact at the log's end, where it matters.
    package func byteCount(from: Offset, bound: Offset) -> Int {
        view.withLock { $0.byteCount(from: from, bound: bound) }
    }

    /// Looks for the first record below `bound` whose timestamp is `timestamp` or later (KIP-79).
    package func timeLookUp(atOrAfter timestamp: Timestamp, bound: Offset) -> TimeLookUp {
        TimeLookUp(reader: self, disk: disk, target: timestamp.milliseconds, bound: bound)
    }

    /// Looks for the first data record from `offset` on that has a timestamp, and was not aborted.
    package func recordLookUp(from offset: Offset, bound: Offset) -> TimeLookUp {
        TimeLookUp(reader: self, disk: disk, target: 0, bound: bound, first: offset)
    }

    /// Looks for the first record with the largest timestamp of all (KIP-734); nil is found when no record has one, and when that
    /// one is not below `bound`.
    /// - Parameter logEnd: batches from this offset on are treated as not yet appended.
    package func maxTimestampLookUp(bound: Offset, logEnd: Offset? = nil) -> TimeLookUp {
        TimeLookUp(reader: self, disk: disk, target: nil, bound: bound, logEnd: logEnd)
    }
}

// MARK: - What the log shows

extension LogReader {
    /// The active segment has grown by these batches.
    /// - Returns: false when another one is the active one by now: then all is to be shown.
    @inline(__always)
    func grew(_ active: Segment, endOffset: Offset, by batches: [Boundaries.Recent], epochs: @autoclosure () -> LeaderEpochs) -> Bool {
        view.withLock { view in
            guard view.segments[view.segments.count - 1].grow(to: active, endOffset: endOffset) else { return false }
            view.places.append(batches)
            if view.epochs != epochs() { view.epochs = epochs() }
            return true
        }
    }

    func releaseCaches() { view.withLock { $0.places = Boundaries() } }

    func setPartialRepair(_ repair: (file: FileID, batch: Range<Int64>)?) { view.withLock { $0.partialRepair = repair } }

    /// Where a read from `position` must end because of a repair in progress. Zeros after a valid batch can crash a client.
    func repairLimit(after position: Int64, in file: FileID) -> Int64? {
        guard let repair = view.withLock({ $0.partialRepair }), repair.file == file else { return nil }
        return [repair.batch.lowerBound, repair.batch.upperBound].first { $0 > position }
    }

    /// Nil while the log is closed.
    var activeSegment: (file: SegmentFile, size: Int64)? { view.withLock { $0.segments.last.map { ($0.file, $0.size) } } }

    var segmentCount: Int { view.withLock { $0.segments.count } }

    /// Replaces the last segment with `tail`: that segment as it was sealed, and the new ones.
    /// - Returns: false if `tail` starts with another segment, in which case nothing changes.
    func rolled(_ tail: [SegmentView], epochs: LeaderEpochs, appended batches: [Boundaries.Recent]) -> Bool {
        view.withLock { view in
            guard view.segments.last?.log == tail.first?.log else { return false }
            view.segments.removeLast()
            view.segments += tail
            view.places.append(batches)
            view.epochs = epochs
            return true
        }
    }

    func note(_ changes: [TransactionChange], lastAborted: Int64) {
        view.withLock { view in
            for change in changes { view.transactions.note(change) }
            view.lastAborted = lastAborted
        }
    }

    /// These transactions are open, by where they began. Those that ended just now count as stable: what is decided of them stands.
    func show(transactions: [Int64], lastAborted: Int64) {
        view.withLock { view in
            view.transactions = UnstableTransactions(open: transactions)
            view.lastAborted = lastAborted
        }
    }

    /// These are the log's segments now, at least one.
    /// - Parameter rewritten: set when compaction has replaced segments. Readers must see segments, positions and removals change together.
    func show(
        _ segments: [SegmentView], startOffset: Offset, epochs: LeaderEpochs, appended batches: [Boundaries.Recent] = [],
        unreadable: [Range<Offset>] = [], rewritten: RemovalHistory? = nil
    ) {
        let old = view.withLock { $0 }
        var segments = segments
        // What a look-up found out stays known.
        for index in segments.indices where segments[index].maxTimestamp == nil {
            segments[index].maxTimestamp = old.segment(like: segments[index])?.maxTimestamp
        }
        let shown = segments
        view.withLock { view in
            view.segments = shown
            view.startOffset = startOffset
            view.epochs = epochs
            view.isOpen = true
            view.unreadable = unreadable
            if let rewritten {
                view.forgetPlaces()
                view.removals = rewritten
            }
            view.places.append(batches)
        }
    }

    /// The log is about to be cut at `offset`, which lies at `position` of its segment: nothing behind is shown from now on, and
    /// look-ups that have begun come to nothing.
    func willCut(to offset: Offset, at position: Int64) {
        view.withLock { $0.cut(to: offset, at: position) }
    }

    func show(_ times: AppendTimes) { view.withLock { $0.appendTimes = times.suffix(from: 0) } }

    func show(_ removals: RemovalHistory) { view.withLock { $0.removals = removals } }

    /// Nothing is shown until the log shows itself again: it begins anew elsewhere, or is closed for good.
    func withdraw() {
        view.withLock { view in
            view.isOpen = false
            view.forgetPlaces()
        }
    }
}

// MARK: - Closed logs

extension LogReader {
    package var isClosed: Bool { view.withLock { $0.closed != nil } }

    /// A queued response refers to the files. With the default checkpoint interval, this is `connections.max.idle.ms`.
    private static let periodsAfterFetch: UInt8 = 10

    /// - Returns: whether the last read is old enough for the log to close.
    func countUnusedPeriod() -> Bool {
        view.withLock { view in
            if view.openPeriods == 0 { return true }
            view.openPeriods -= 1
            return false
        }
    }

    /// - Returns: false if records were read since `countUnusedPeriod`. Their files must stay open.
    func closeIfUnused(_ log: ClosedLog) -> Bool {
        view.withLock { view in
            if view.openPeriods > 0 { return false }
            view = View(startOffset: log.summary.startOffset, epochs: log.summary.epochs, isOpen: true, closed: log, cuts: view.cuts)
            return true
        }
    }

    /// Blocks if the log is closed.
    func openIfClosed() throws(LogError) {
        let closed = view.withLock { view in
            view.openPeriods = max(1, view.openPeriods)
            return view.closed
        }
        guard let closed else { return }
        guard let owner = closed.owner else { throw .stale }
        try owner.openLog()
    }

    func reopen(like other: LogReader) {
        let new = other.view.withLock { $0 }
        view.withLock { view in
            let old = exchange(&view, with: new)
            (view.cuts, view.openPeriods) = (old.cuts, max(1, old.openPeriods))
        }
    }
}

// MARK: - What look-ups ask and tell

extension LogReader {
    /// Where the log begins, and how often it was cut so far.
    var beginning: (startOffset: Offset, cuts: Int) { view.withLock { ($0.startOffset, $0.cuts) } }

    /// The first segment that ends behind `offset`; nil when there is none.
    /// - Throws: `stale` when the log was cut more than `cuts` times.
    func segment(endingBehind offset: Offset, cuts: Int) throws(LogError) -> SegmentView? {
        if offset < endOffset { try openIfClosed() }
        return try view.withLock { view throws(LogError) in
            guard view.isOpen, view.cuts == cuts, view.closed == nil || offset >= view.endOffset else { throw .stale }
            let index = view.segments.partitionPoint(where: { $0.endOffset > offset })
            return index < view.segments.count ? view.segments[index] : nil
        }
    }

    /// The indexes of aborted transactions of that segment and those behind it, where there are any.
    func abortedIndexes(from segment: SegmentView, cuts: Int) throws(LogError) -> [AbortedIndex] {
        try view.withLock { view throws(LogError) in
            guard view.isOpen, view.cuts == cuts, view.closed == nil else { throw .stale }
            return view.segments[view.segmentIndex(for: segment.baseOffset)...].compactMap(\.indexes.usedAborted).filter { $0.count > 0 }
        }
    }

    /// Whether what was read in the segment still is the log's.
    func holds(_ segment: SegmentView, cuts: Int) -> Bool {
        view.withLock { $0.isOpen && $0.cuts == cuts && $0.segment(like: segment) != nil }
    }

    func holds(_ slice: LogSlice, cuts: Int) -> Bool {
        view.withLock { $0.isOpen && $0.cuts == cuts && !$0.segments.isEmpty && $0.segments[$0.segmentIndex(for: slice.firstOffset)].log == slice.file.id }
    }

    /// Remembers what a look-up found in the segment.
    /// - Returns: false when the log was cut or the segment deleted meanwhile.
    func learn(_ findings: LogLookUp.Findings, in segment: SegmentView, cuts: Int) -> Bool {
        view.withLock { view in
            guard view.isOpen, view.cuts == cuts, view.segment(like: segment) != nil else { return false }
            let base = segment.baseOffset
            if let (offset, position) = findings.from {
                view.places.remember(offset, segmentBase: base, position: position)
            }
            if let (offset, position) = findings.bound {
                view.places.remember(offset, segmentBase: base, position: position)
            }
            if let (offsets, position) = findings.cut {
                view.places.rememberCut(segmentBase: base, position: position, offsets: offsets)
            }
            return true
        }
    }

    /// Remembers a segment's largest timestamp, unless the log knows better by now.
    func learn(maxTimestamp: Int64, of segment: SegmentView) {
        view.withLock { view in
            if view.closed != nil { return }
            let index = view.segmentIndex(for: segment.baseOffset)
            guard view.segments[index].log == segment.log,
                view.segments[index].endOffset == segment.endOffset,
                view.segments[index].maxTimestamp == nil
            else { return }
            view.segments[index].maxTimestamp = maxTimestamp
        }
    }
}
