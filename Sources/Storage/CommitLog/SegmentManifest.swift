import Ports
import Vocabulary

/// The segments that a log should have, and the sizes of their files.
///
/// Offsets alone cannot show a loss, because compaction leaves gaps. A manifest is fsynced together with the
/// files it describes, so an entry is binding only once the checkpointed recovery point has reached its end.
/// Truncation lowers the recovery point first, which voids the entries that it makes untrue.
struct SegmentManifest: Equatable {
    struct Entry: Equatable {
        let baseOffset: Offset
        /// The next segment's base offset. For the active segment it is the largest offset, and only
        /// `abortedCount` is recorded, so that appends do not change the manifest.
        var endOffset = Offset(Int64.max)
        var size: Int64 = 0
        var indexCount = 0
        var timeIndexCount = 0
        var abortedCount = 0

        func contains(_ offset: Offset) -> Bool { baseOffset <= offset && offset < endOffset }
    }

    private(set) var entries: [Entry] = []
    /// The output of a compaction, which may or may not have replaced the segments in its range.
    private(set) var replacement: Entry?

    subscript(baseOffset: Offset) -> Entry? {
        let index = entries.partitionPoint(where: { $0.baseOffset >= baseOffset })
        return index < entries.count && entries[index].baseOffset == baseOffset ? entries[index] : nil
    }

    mutating func replaceRange(with entry: Entry) {
        if replacement?.baseOffset == entry.baseOffset { replacement = nil }
        entries.removeAll { entry.contains($0.baseOffset) }
        entries.insert(entry, at: entries.partitionPoint(where: { $0.baseOffset > entry.baseOffset }))
    }

    /// Replaces the entry of the formerly active segment with `tail`, which starts at that segment.
    mutating func extend(with tail: [Entry]) {
        entries.replaceSubrange(entries.indices.suffix(1), with: tail)
    }

    func encode() -> [UInt8] {
        ChecksummedFile.encode { output in
            output.put(entries) { $1.write(to: &$0) }
            output.put(replacement) { $1.write(to: &$0) }
        }
    }

    /// A file holds a whole manifest, followed by the tails that were appended to it.
    static func decode(_ bytes: [UInt8]) -> SegmentManifest? {
        let records = ChecksummedFile.decodeSequence(bytes) { input in
            SegmentManifest(entries: try input.array(Entry.read), replacement: try input.optional(Entry.read))
        }
        var manifest = records.first
        for tail in records.dropFirst() { manifest?.extend(with: tail.entries) }
        return manifest
    }
}

extension SegmentManifest.Entry {
    /// - Parameter end: nil for the active segment.
    init(_ segment: Segment, end: Offset?, _ disk: any Disk) throws(DiskError) {
        self.init(
            baseOffset: segment.baseOffset, abortedCount: segment.indexes.usedAborted?.flushedCount ?? 0)
        guard let end else { return }
        try segment.index.open(disk)
        try segment.times.open(disk)
        endOffset = end
        size = segment.size
        indexCount = segment.index.flushedCount
        timeIndexCount = segment.times.flushedCount
    }

    fileprivate func write(to output: inout FieldWriter) {
        for value in [baseOffset.value, endOffset.value, size] { output.put(zigzag: value) }
        for count in [indexCount, timeIndexCount, abortedCount] { output.put(zigzag: Int64(count)) }
    }

    fileprivate static func read(_ input: inout FieldReader) throws(FieldError) -> Self {
        try Self(
            baseOffset: Offset(input.zigzag64()), endOffset: Offset(input.zigzag64()), size: input.zigzag64(),
            indexCount: Int(input.zigzag64()), timeIndexCount: Int(input.zigzag64()),
            abortedCount: Int(input.zigzag64()))
    }
}
