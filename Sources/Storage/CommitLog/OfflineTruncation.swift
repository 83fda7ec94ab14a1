package import Ports
import Records
package import Vocabulary

/// Truncates each corrupt segment of a stopped broker's log before its first invalid batch, and saves what
/// it removes. Blocks on the disk.
package struct OfflineTruncation {
    package struct CorruptSegment {
        /// Relative to the log directory.
        package let path: String
        /// From the first invalid batch to the end of the file.
        package let removedBytes: Range<Int64>
        /// The first offset that is removed.
        package let offset: Offset
        package let reason: String
        /// The valid batches after the corruption.
        package let validBatchCount: Int
        /// The first offsets of the transactions that are open there, whose markers may be among the removed bytes.
        package let openTransactions: [Offset]
        fileprivate let parts: [SavedTailWriter.Part]
    }

    package private(set) var segmentCount: Int = 0
    package private(set) var corruptSegments: [CorruptSegment] = []
    /// By producer id.
    private var openTransactions: [Int64: Offset] = [:]
    private let disk: any Disk
    private let partition: TopicPartition
    private let now: Timestamp

    /// Tells recovery that the gap after this segment is no interrupted write. Recovery also deletes the file.
    static func markerName(of segment: Offset) -> String { "truncated.\(segment).tmp" }

    /// Verifies every batch, and changes nothing.
    @_optimize(none)
    package init(_ partition: TopicPartition, on disk: any Disk, now: Timestamp) throws(DiskError) {
        (self.disk, self.partition, self.now) = (disk, partition, now)
        for base in Inventory(try disk.list(partition.description)).segments.sorted() {
            let segment = try Segment.open(disk, partition.description, base, hasAborted: false, now: now)
            segmentCount += 1
            if let found = try verify(segment) { corruptSegments.append(found) } else { segment.close(disk) }
        }
    }

    private mutating func verify(_ segment: Segment) throws(DiskError) -> CorruptSegment? {
        var scanner = BatchScanner(disk: disk, file: segment.file, end: segment.size, chunk: 1 << 20)
        var (position, next) = (Int64(0), segment.baseOffset)
        var followsGap = false
        var previous = (position: position, offset: next)
        while true {
            switch try scanner.checkedHeader(at: position) {
            case .end: return nil
            case .damaged(let reason): return try describe(segment, from: position, next, reason)
            case .batch(let header):
                guard header.baseOffset >= next.value, segment.canHold(header.lastOffset) else {
                    // The checksum does not cover the base offset. After a gap, the previous batch's may be the wrong one.
                    let isRaised = header.baseOffset < next.value && header.baseOffset > previous.offset.value
                    let (start, offset) = isRaised && followsGap ? previous : (position, next)
                    return try describe(segment, from: start, offset, "a base offset is out of order")
                }
                if header.isTransactional {
                    let start = openTransactions[header.producerID] ?? Offset(header.baseOffset)
                    openTransactions[header.producerID] = header.isControl ? nil : start
                }
                (previous, followsGap) = ((position, next), header.baseOffset > next.value)
                (position, next) = (position + Int64(header.sizeInBytes), Offset(header.nextOffset))
            }
        }
    }

    private func describe(_ segment: Segment, from start: Int64, _ offset: Offset, _ reason: String)
        throws(DiskError) -> CorruptSegment
    {
        let valid = try segment.soundBatches(disk, behind: start, expected: offset)
        let parts = SavedTailWriter.parts(of: segment, from: start, offset, valid: valid)
        return CorruptSegment(
            path: segment.path, removedBytes: start..<segment.size, offset: offset, reason: reason,
            validBatchCount: valid.count, openTransactions: openTransactions.values.sorted(), parts: parts)
    }

    /// - Returns: the directory with the removed bytes. It is reported until it is resolved, if it has valid batches.
    @_optimize(none)
    package func truncate(_ corrupt: CorruptSegment) throws(DiskError) -> String {
        let metadata = try disk.readWhole(partition.description + "/" + LogPaths.metadata)
        let name = try SavedTailWriter.save(
            corrupt.parts, of: partition, metadata.flatMap(PartitionMetadata.decode) ?? .zero,
            from: corrupt.offset, isUnresolved: corrupt.validBatchCount > 0, on: disk, now: now)
        let file = corrupt.parts[0].segment.log
        let marker = Self.markerName(of: corrupt.parts[0].segment.baseOffset)
        try MarkerFile(name: marker, in: partition.description).set(on: disk)
        try disk.truncate(file, to: corrupt.removedBytes.lowerBound)
        try disk.sync(.file(file))
        return name
    }
}
