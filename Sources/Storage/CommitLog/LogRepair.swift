package import Ports
import Records
package import Vocabulary

/// Repairs corrupt batches, or truncates a log before them. Blocks on the disk.
package struct LogRepair {
    /// The position of a corrupt batch, and the offset that is expected there.
    package struct Damage: Sendable {
        package let path: String
        package let position: Int64
        package let offset: Offset

        package init(path: String, position: Int64, offset: Offset) {
            self.path = path
            self.position = position
            self.offset = offset
        }
    }

    private let segments: SegmentList
    private let reader: LogReader

    package init(_ log: Log) { (segments, reader) = (log.segments, log.reader) }

    private var disk: any Disk { segments.disk }

    /// Overwrites the corrupt batch with another replica's copy.
    /// - Returns: false if the batch does not belong there, or the segment is gone.
    @_optimize(none)
    package func replace(_ damage: Damage, with bytes: [UInt8]) throws(LogError) -> Bool {
        guard let header = try? BatchHeader(bytes.span.bytes, at: 0),
            header.baseOffset == damage.offset.value,
            header.sizeInBytes <= bytes.count
        else { return false }
        let batch = Array(bytes[..<header.sizeInBytes])
        guard batch.withUnsafeBytes({ batchChecksumHolds($0, header: header) }),
            let segment = segments.first(where: { $0.path == damage.path }),
            damage.position + Int64(batch.count) <= segment.size
        else { return false }
        do throws(DiskError) {
            let place = damage.position..<damage.position + Int64(batch.count)
            let isLast = try isFollowed(header, at: place.upperBound, in: segment)
            if !isLast {
                // The corruption may extend into the next batch, as it usually does when a whole block is lost.
                guard try fits(header, at: place, in: segment) else { return false }
                reader.setPartialRepair((segment.log, place))
            }
            try disk.writeBytes(batch, to: segment.log, at: damage.position)
            if isLast { reader.setPartialRepair(nil) }
            try disk.sync(.file(segment.log))
        } catch {
            throw .disk(error)
        }
        return true
    }

    /// Whether the segment ends at `position`, or continues there with a later batch.
    private func isFollowed(_ batch: BatchHeader, at position: Int64, in segment: Segment) throws(DiskError)
        -> Bool
    {
        var scanner = BatchScanner(disk: disk, file: segment.file, end: segment.size)
        switch try scanner.header(at: position) {
        case .end: return true
        case .batch(let next): return next.baseOffset >= batch.nextOffset
        case .damaged: return false
        }
    }

    /// Whether the batch can be written without harming an intact one. After compaction its size can differ between replicas.
    private func fits(_ batch: BatchHeader, at place: Range<Int64>, in segment: Segment) throws(DiskError)
        -> Bool
    {
        var scanner = BatchScanner(disk: disk, file: segment.file, end: segment.size)
        let segmentEnd = segments.endOffset(of: segment).value
        guard batch.baseOffset < batch.nextOffset, batch.nextOffset < segmentEnd else { return false }
        let offsets = batch.baseOffset + 1..<segmentEnd
        for start in place.lowerBound + 1...place.upperBound {
            guard let bytes = try scanner.bytes(at: start, count: MemoryLayout<Int64>.size) else { break }
            guard offsets.contains(Int64(bigEndian: bytes.loadUnaligned(as: Int64.self))) else { continue }
            if case .batch = try scanner.checkedHeader(at: start) { return false }
        }
        return true
    }

    /// An upper limit for the end offset that a corrupt log had, which tells what a truncation may lose.
    @_optimize(none)
    package static func endMax(
        disk: any Disk, topicPartition: TopicPartition, after damage: Damage, now: Timestamp
    ) throws(DiskError) -> Offset {
        var end = damage.offset
        for base in try segmentBases(disk, topicPartition).reversed() {
            let segment = try Segment.open(
                disk, topicPartition.description, base, hasAborted: false, now: now)
            defer { segment.close(disk) }
            if segment.path == damage.path {
                return max(end, try segment.endMax(disk, behind: damage.position, expected: damage.offset))
            }
            end = max(end, try segment.endMax(disk, behind: -1, expected: base))
        }
        return end
    }

    /// Durably truncates a log that failed to open. Other replicas must have its records, and the caller must
    /// record the possible loss first.
    @_optimize(none)
    package static func truncate(
        disk: any Disk, topicPartition: TopicPartition, at damage: Damage, now: Timestamp
    ) throws(DiskError) {
        let directory = topicPartition.description
        for base in try segmentBases(disk, topicPartition).reversed() {
            let segment = try Segment.open(disk, directory, base, hasAborted: false, now: now)
            defer { segment.close(disk) }
            if segment.path == damage.path {
                try disk.truncate(segment.log, to: damage.position)
                try disk.sync(.file(segment.log))
                break
            }
            for suffix in [".log", ".index", ".timeindex", ".txnindex"] {
                try disk.remove(LogPaths.file(directory, base, suffix))
            }
        }
        try disk.sync(.directory(directory))
    }

    private static func segmentBases(_ disk: any Disk, _ topicPartition: TopicPartition) throws(DiskError)
        -> [Offset]
    {
        Inventory(try disk.list(topicPartition.description)).segments.sorted()
    }
}
