import Ports
import Vocabulary

/// A segment's three indexes. Each is allocated on first use, because idle segments need none and most have no
/// aborted transactions.
final class SegmentIndexes: Sendable {
    let directory: String
    private let baseOffset: Offset
    /// The files have the suffix of a segment that compaction is writing.
    private let isCleaned: Bool
    private let isNew: Bool
    private let hasAborted: Bool
    private let offsetIndex: LazyReference<OffsetIndex> = LazyReference()
    private let timeIndex: LazyReference<TimeIndex> = LazyReference()
    private let abortedIndex: LazyReference<AbortedIndex> = LazyReference()

    /// - Parameter isNew: the offset and time indexes have no files.
    /// - Parameter hasAborted: the index of aborted transactions has a file.
    init(
        directory: String, baseOffset: Offset, isCleaned: Bool = false, isNew: Bool, hasAborted: Bool = false
    ) {
        self.directory = directory
        self.baseOffset = baseOffset
        self.isCleaned = isCleaned
        self.isNew = isNew
        self.hasAborted = hasAborted
    }

    var offsets: OffsetIndex {
        offsetIndex.load() ?? offsetIndex.storeIfNil(OffsetIndex(path: path(".index"), isNew: isNew))
    }

    var times: TimeIndex {
        timeIndex.load() ?? timeIndex.storeIfNil(TimeIndex(path: path(".timeindex"), isNew: isNew))
    }

    var aborted: AbortedIndex {
        abortedIndex.load()
            ?? abortedIndex.storeIfNil(AbortedIndex(path: path(".txnindex"), isNew: !hasAborted))
    }

    /// Nil if it was never used. It then has no entries, since an existing file is opened with its segment.
    var usedAborted: AbortedIndex? { abortedIndex.load() }

    /// Read for every append.
    @inline(__always)
    var counts: (offsets: Int, times: Int, aborted: Int) {
        (
            offsetIndex.read { $0.count } ?? offsets.count, timeIndex.read { $0.count } ?? times.count,
            abortedIndex.read { $0.count } ?? 0
        )
    }

    /// The files that are open.
    var files: [FileID] {
        [offsetIndex.load()?.file, timeIndex.load()?.file, usedAborted?.file].compactMap { $0 }
    }

    /// A reader has found that the offset or time index disagrees with the batches.
    var isCorrupt: Bool { offsetIndex.load()?.isDamaged == true || timeIndex.load()?.isDamaged == true }

    /// False if the offset and time indexes have neither files nor entries.
    var mayHaveEntries: Bool { !isNew || offsetIndex.load() != nil || timeIndex.load() != nil }

    func releaseFlushedEntries() {
        if let index = offsetIndex.load(), index.isFlushed { index.dropTail() }
        if let index = timeIndex.load(), index.isFlushed { index.dropTail() }
        if let index = usedAborted, index.isFlushed { index.dropTail() }
    }

    var allocatedCount: Int {
        [offsetIndex.load() != nil, timeIndex.load() != nil, usedAborted != nil].count { $0 }
    }

    /// Also closes the unused indexes that have files, so that a late reader cannot open them.
    func close(_ disk: any Disk) {
        (isNew ? offsetIndex.load() : offsets)?.close(disk)
        (isNew ? timeIndex.load() : times)?.close(disk)
        usedAborted?.close(disk)
    }

    private func path(_ suffix: String) -> String {
        LogPaths.file(directory, baseOffset, isCleaned ? suffix + LogPaths.cleaned : suffix)
    }
}
