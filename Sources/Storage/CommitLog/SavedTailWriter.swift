import Ports
package import Vocabulary

/// Saves the records that a truncation is about to remove. Valid until the log changes.
package struct SavedTailWriter {
    /// Bytes of a segment, and the name of their copy.
    struct Part {
        let segment: Segment
        let range: Range<Int64>
        let baseOffset: Offset
        var suffix: String = ".log"
    }

    private let log: Log
    private let segments: SegmentList

    package init(_ log: Log) { (self.log, segments) = (log, log.segments) }

    /// Durably copies the batches from `offset` on into a directory next to the log's. Waits for the disk.
    ///
    /// - Parameter mayBeAcknowledged: the copy is kept and reported until the operator resolves it.
    /// - Returns: the directory's name.
    /// - Throws: `.disk` with `.noSpace` if the copy would take more than half of the free space.
    @_optimize(none)
    package func save(from offset: Offset, mayBeAcknowledged: Bool, now: Timestamp) throws(LogError)
        -> String
    {
        var parts = segments[segments.index(for: offset)...].map {
            Part(segment: $0, range: 0..<$0.size, baseOffset: $0.baseOffset)
        }
        if case let first = parts[0].segment, offset > first.baseOffset {
            let place = try segments.batch(at: offset, in: first)
            parts[0] = Part(
                segment: first, range: (place?.position ?? first.size)..<first.size,
                baseOffset: place.map { Offset($0.baseOffset) } ?? offset)
        }
        do throws(DiskError) {
            let name = try Self.save(
                parts, of: log.topicPartition, log.topicID, from: offset, isUnresolved: mayBeAcknowledged,
                on: segments.disk, now: now)
            log.checkpoints?.savedTails.add(name, mayBeAcknowledged ? .unresolved : .expendable)
            return name
        } catch {
            throw .disk(error)
        }
    }

    /// Runs of valid batches are saved as segments, so that they can be replayed, and the rest as it is.
    static func parts(
        of segment: Segment, from start: Int64, _ offset: Offset,
        valid: [(position: Int64, next: Int64, end: Offset)]
    ) -> [Part] {
        var parts: [Part] = []
        var (position, next) = (start, offset)
        func addInvalidBytes(upTo end: Int64) {
            parts.append(Part(segment: segment, range: position..<end, baseOffset: next, suffix: ".corrupt"))
        }
        for batch in valid {
            if batch.position == position, let run = parts.popLast() {
                let range = run.range.lowerBound..<batch.next
                parts.append(Part(segment: segment, range: range, baseOffset: run.baseOffset))
            } else {
                addInvalidBytes(upTo: batch.position)
                parts.append(Part(segment: segment, range: batch.position..<batch.next, baseOffset: next))
            }
            (position, next) = (batch.next, batch.end)
        }
        addInvalidBytes(upTo: segment.size)
        return parts
    }

    @_optimize(none)
    static func save(
        _ parts: [Part], of partition: TopicPartition, _ topicID: TopicID, from offset: Offset,
        isUnresolved: Bool, replica: SavedReplica? = nil, on disk: any Disk, now: Timestamp
    ) throws(DiskError) -> String {
        var savedAt = now.milliseconds
        while disk.exists(SavedTails.name(partition, from: offset, savedAt: savedAt)) { savedAt += 1 }
        let name = SavedTails.name(partition, from: offset, savedAt: savedAt)
        // Under this name, the next start removes what a crash leaves of the copy.
        let temporary = name + LogDirectory.deletedSuffix
        do throws(DiskError) {
            let byteCount = parts.reduce(0) { $0 + $1.range.count }
            guard try Int64(byteCount) <= disk.space().available / 2 else {
                throw DiskError(
                    .noSpace, "save", name, detail: "\(byteCount) bytes are more than half of the free space")
            }
            try disk.createDirectory(temporary)
            for part in parts where !part.range.isEmpty { try copy(part, into: temporary, disk) }
            let origin = SavedTailOrigin(
                partition: partition, topicID: topicID,
                byteCount: parts.reduce(0) { $0 + Int64($1.suffix == ".log" ? $1.range.count : 0) })
            try write(origin.encode(), to: temporary + "/" + SavedTailOrigin.fileName, disk)
            if let replica {
                try write(replica.encode(), to: temporary + "/" + SavedTails.unresolvedMarker, disk)
            }
            if isUnresolved, replica == nil {
                try MarkerFile(name: SavedTails.unresolvedMarker, in: temporary).set(on: disk)
            }
            try disk.rename(temporary, to: name)
            try disk.sync(.directory(name))
            try disk.sync(.directory(""))
        } catch {
            for path in [temporary, name] { try? disk.removeDirectory(path) }
            throw error
        }
        return name
    }

    private static func write(_ bytes: [UInt8], to path: String, _ disk: any Disk) throws(DiskError) {
        let file = try disk.writeWhole(path, bytes)
        defer { disk.close(file) }
        try disk.sync(.file(file))
    }

    private static func copy(_ part: Part, into directory: String, _ disk: any Disk) throws(DiskError) {
        let file = try disk.writeWhole(LogPaths.file(directory, part.baseOffset, part.suffix), [])
        defer { disk.close(file) }
        let chunk = 1 << 20
        for position in stride(from: part.range.lowerBound, to: part.range.upperBound, by: chunk) {
            let count = min(chunk, Int(part.range.upperBound - position))
            let bytes = try part.segment.file.readBytes(at: position, count: count, disk)
            try disk.writeBytes(bytes, to: file, at: position - part.range.lowerBound)
        }
        try disk.sync(.file(file))
    }
}
