import Ports
import Records
import Vocabulary

/// One piece of the log: a file of batches, and its two indexes. The last segment of a log is the active one.
final class Segment {
    let baseOffset: Offset
    var directory: String { indexes.directory }
    let log: FileID
    /// Including the tail.
    var size: Int64
    private(set) var tail: SegmentTail?
    let indexes: SegmentIndexes
    var index: OffsetIndex { indexes.offsets }
    var times: TimeIndex { indexes.times }
    /// Has a file only where there are any.
    var aborted: AbortedIndex { indexes.aborted }
    var abortedCount: Int { indexes.usedAborted?.count ?? 0 }
    /// Bytes since the last index entry.
    var bytesSinceEntry = 0
    /// -1 when no batch has a timestamp; right only once `areTimesKnown`.
    private(set) var maxTimestamp: Int64 = -1
    /// Last offset of the first batch with `maxTimestamp`.
    private(set) var maxTimestampOffset: Offset
    var areTimesKnown: Bool
    /// The first batch's largest timestamp, from which time-based rolling counts.
    var firstTimestamp: Int64?
    /// By our clock: when it was made, or opened. See also `Log.dateActiveSegment`.
    var createdAt: Timestamp
    /// It held batches before `createdAt`.
    let isReopened: Bool
    /// `createdAt` is the stored time of its first append.
    var isDated: Bool = false
    /// Blocks are set aside up to here; beyond `size` they must be given back.
    var reservedUpTo: Int64 = 0 { didSet { if reservedUpTo == 0 { grant = nil } } }
    var grant: ReservedSpace.Grant?
    /// The last reservation succeeded.
    var isReserved = false
    /// So far its bytes have begun to be written to the disk; nil: nobody cared yet.
    var writtenBackUpTo: Int64?
    /// Batches were cut off its end. It does not grow again: where they lay a reader may still be reading.
    var wasCut = false

    private init(
        baseOffset: Offset, directory: String, log: FileID, size: Int64, isNew: Bool, hasAborted: Bool = false, suffix: String = "",
        lacksIndexes: Bool = false, now: Timestamp
    ) {
        self.baseOffset = baseOffset
        self.log = log
        self.size = size
        invariant(suffix.isEmpty || suffix == LogPaths.cleaned, "unknown segment suffix \(suffix)")
        indexes = SegmentIndexes(
            directory: directory, baseOffset: baseOffset, isCleaned: !suffix.isEmpty, isNew: isNew || lacksIndexes && size == 0, hasAborted: hasAborted)
        maxTimestampOffset = baseOffset
        areTimesKnown = isNew
        createdAt = now
        isReopened = size > 0
    }

    /// - Parameter suffix: of its files' names, while it is not in its place yet.
    static func create(
        _ disk: any Disk, _ directory: String, _ baseOffset: Offset, suffix: String = "", now: Timestamp
    ) throws(DiskError) -> Segment {
        let file = try disk.open(LogPaths.file(directory, baseOffset, ".log") + suffix, .create)
        // What a failed roll may have left behind.
        if try disk.size(file) > 0 { try disk.truncate(file, to: 0) }
        return Segment(
            baseOffset: baseOffset, directory: directory, log: file, size: 0, isNew: true, suffix: suffix, now: now)
    }

    /// - Parameter hasAborted: there is an index of aborted transactions.
    /// - Parameter lacksIndexes: there are no index files, which an empty segment does not need.
    static func open(
        _ disk: any Disk, _ directory: String, _ baseOffset: Offset, hasAborted: Bool, lacksIndexes: Bool = false, now: Timestamp
    ) throws(DiskError) -> Segment {
        let file = try disk.open(LogPaths.file(directory, baseOffset, ".log"), .existing)
        let segment = Segment(
            baseOffset: baseOffset, directory: directory, log: file, size: try disk.size(file), isNew: false, hasAborted: hasAborted,
            lacksIndexes: lacksIndexes, now: now)
        // How many there are is asked for without a look at the disk.
        if hasAborted, try !segment.aborted.open(disk) { segment.aborted.reportDamage() }
        return segment
    }

    /// All that are open by now.
    var files: [FileID] { [log] + indexes.files }

    var file: SegmentFile { SegmentFile(log, tail: tail) }

    func makeTail(in store: SegmentStore, _ budget: TailBudget) -> SegmentTail {
        if let tail { return tail }
        let new = SegmentTail(disk: store.disk, file: log, budget: budget)
        tail = new
        return new
    }

    /// Frees what the files have too.
    func releaseMemory() {
        if tail?.unwrittenFrom == nil { tail = nil }
        indexes.releaseFlushedEntries()
    }

    /// Calls `body` with each header and its position, up to the first invalid one.
    /// - Returns: the position after the last batch.
    @discardableResult
    func forEachHeader(_ disk: any Disk, from start: Int64 = 0, to limit: Int64? = nil, _ body: (BatchHeader, Int64) -> Void) throws(DiskError) -> Int64 {
        var position = start
        var scanner = BatchScanner(disk: disk, file: file, end: limit ?? size)
        while case .batch(let header) = try scanner.header(at: position) {
            body(header, position)
            position += Int64(header.sizeInBytes)
        }
        return position
    }

    /// - Returns: whether the file is new.
    func flushAborted(_ disk: any Disk) throws(DiskError) -> Bool {
        guard let aborted = indexes.usedAborted else { return false }
        return aborted.count > 0 || aborted.file != nil ? try aborted.flush(disk) : false
    }

    var path: String { LogPaths.file(directory, baseOffset, ".log") }

    func relative(_ offset: Int64) -> Int32 { Int32(truncatingIfNeeded: offset - baseOffset.value) }

    /// Whether an entry of the index can express the offset (KAFKA-5413).
    func canHold(_ offset: Int64) -> Bool {
        offset >= baseOffset.value && offset - baseOffset.value <= Int64(Int32.max)
    }

    /// Takes note of a batch at `position`: index entries, largest timestamp.
    func note(_ header: BatchHeader, at position: Int64, interval: Int) {
        if header.maxTimestamp > maxTimestamp {
            maxTimestamp = header.maxTimestamp
            maxTimestampOffset = Offset(header.lastOffset)
        }
        if position == 0 { firstTimestamp = header.maxTimestamp }
        if bytesSinceEntry > interval {
            index.append(
                OffsetEntry(
                    relativeOffset: relative(header.lastOffset), position: Int32(truncatingIfNeeded: position)
                ))
            noteTime()
            bytesSinceEntry = 0
        }
        bytesSinceEntry += header.sizeInBytes
    }

    private var lastTimeEntry: Int64 = -1
    /// The largest timestamp behind the last index entry, if someone looked: the time index cannot end below it.
    var tailTimestamp: Int64 = -1

    /// Adds the largest timestamp to the time index, unless it stands there.
    func noteTime() {
        guard maxTimestamp > lastTimeEntry else { return }
        times.append(TimeEntry(timestamp: maxTimestamp, relativeOffset: relative(maxTimestampOffset.value)))
        lastTimeEntry = maxTimestamp
    }

    /// Takes times from the index's last entry, which a clean close leaves behind. False when that is impossible.
    func loadTimes(_ disk: any Disk, end: Offset) throws(DiskError) -> Bool {
        guard !areTimesKnown else { return true }
        guard try times.open(disk) else { return false }
        guard try index.open(disk) else { return false }
        if let last = try times.last(disk) {
            guard last.relativeOffset >= 0, baseOffset + Int64(last.relativeOffset) < end else {
                return false
            }
            guard last.timestamp >= tailTimestamp else { return false }
            resetTimes(to: last)
        } else {
            guard tailTimestamp < 0 else { return false }
            resetTimes(to: nil)
        }
        areTimesKnown = true
        return true
    }

    func loadFirstTimestamp(_ disk: any Disk) throws(DiskError) {
        guard size > 0, firstTimestamp == nil else { return }
        var scanner = BatchScanner(disk: disk, file: file, end: size, chunk: 256)
        if case .batch(let header) = try scanner.header(at: 0) { firstTimestamp = header.maxTimestamp }
    }

    func resetTimes(to last: TimeEntry?) {
        lastTimeEntry = last?.timestamp ?? -1
        maxTimestamp = lastTimeEntry
        maxTimestampOffset = baseOffset + Int64(last?.relativeOffset ?? 0)
    }

    /// What an append changes, so that a failed one can be taken back.
    struct Mark {
        let size: Int64
        let indexCount: Int
        let timesCount: Int
        let abortedCount: Int
        let bytesSinceEntry: Int
        let maxTimestamp: Int64
        let maxTimestampOffset: Offset
        let firstTimestamp: Int64?
        let lastTimeEntry: Int64
    }

    var mark: Mark {
        let counts = indexes.counts
        return Mark(
            size: size, indexCount: counts.offsets, timesCount: counts.times, abortedCount: counts.aborted, bytesSinceEntry: bytesSinceEntry,
            maxTimestamp: maxTimestamp, maxTimestampOffset: maxTimestampOffset,
            firstTimestamp: firstTimestamp,
            lastTimeEntry: lastTimeEntry)
    }

    /// Goes back to the mark in memory; index files follow as far as the disk lets them.
    func restore(_ mark: Mark, _ disk: any Disk) throws(DiskError) {
        tail?.discard(from: mark.size)
        size = mark.size
        bytesSinceEntry = mark.bytesSinceEntry
        maxTimestamp = mark.maxTimestamp
        maxTimestampOffset = mark.maxTimestampOffset
        firstTimestamp = mark.firstTimestamp
        lastTimeEntry = mark.lastTimeEntry
        try index.truncate(toCount: mark.indexCount, disk)
        try times.truncate(toCount: mark.timesCount, disk)
        try aborted.truncate(toCount: mark.abortedCount, disk)
    }

    /// Whether `seal` would change anything.
    var mustSeal: Bool {
        reservedUpTo != 0 || !index.isFlushed || !times.isFlushed || indexes.usedAborted?.isFlushed == false
            || areTimesKnown && maxTimestamp > lastTimeEntry
    }

    /// The segment stops growing (or the log closes): both indexes go to their files, reserved blocks go back.
    func seal(_ disk: any Disk) throws(DiskError) {
        try tail?.flush()
        noteTime()
        try index.flush(disk)
        try times.flush(disk)
        _ = try flushAborted(disk)
        try releaseReservation(disk)
    }

    func close(_ disk: any Disk) {
        tail?.discard()
        disk.close(log)
        indexes.close(disk)
    }
}
