import Ports
package import Vocabulary

/// Saves the records that a truncation is about to remove. Valid until the log changes.
package struct SavedTailWriter {
    private let log: Log
    private let segments: SegmentList

    package init(_ log: Log) { (self.log, segments) = (log, log.segments) }

    private var disk: any Disk { segments.disk }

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
            (segment: $0, position: Int64(0), baseOffset: $0.baseOffset)
        }
        if offset > parts[0].baseOffset {
            let place = try segments.batch(at: offset, in: parts[0].segment)
            parts[0].position = place?.position ?? parts[0].segment.size
            parts[0].baseOffset = place.map { Offset($0.baseOffset) } ?? offset
        }
        var savedAt = now.milliseconds
        while disk.exists(SavedTails.name(log.topicPartition, from: offset, savedAt: savedAt)) {
            savedAt += 1
        }
        let name = SavedTails.name(log.topicPartition, from: offset, savedAt: savedAt)
        // Under this name, the next start removes what a crash leaves of the copy.
        let temporary = name + LogDirectory.deletedSuffix
        do throws(DiskError) {
            let byteCount = parts.reduce(0) { $0 + $1.segment.size - $1.position }
            guard try byteCount <= disk.space().available / 2 else {
                throw DiskError(
                    .noSpace, "save", name, detail: "\(byteCount) bytes are more than half of the free space")
            }
            try disk.createDirectory(temporary)
            for part in parts where part.position < part.segment.size {
                let path = LogPaths.file(temporary, part.baseOffset, ".log")
                try copy(part.segment, from: part.position, to: path)
            }
            let origin = SavedTailOrigin(
                partition: log.topicPartition, topicID: log.topicID, byteCount: byteCount)
            try write(origin, into: temporary)
            if mayBeAcknowledged {
                try MarkerFile(name: SavedTails.unresolvedMarker, in: temporary).set(on: disk)
            }
            try disk.rename(temporary, to: name)
            try disk.sync(.directory(name))
            try disk.sync(.directory(""))
        } catch {
            for path in [temporary, name] { try? disk.removeDirectory(path) }
            throw .disk(error)
        }
        log.checkpoints?.savedTails.add(name, mayBeAcknowledged ? .unresolved : .expendable)
        return name
    }

    private func write(_ origin: SavedTailOrigin, into directory: String) throws(DiskError) {
        let file = try disk.writeWhole(directory + "/" + SavedTailOrigin.fileName, origin.encode())
        defer { disk.close(file) }
        try disk.sync(.file(file))
    }

    private func copy(_ segment: Segment, from start: Int64, to path: String) throws(DiskError) {
        let file = try disk.writeWhole(path, [])
        defer { disk.close(file) }
        let chunk = 1 << 20
        for position in stride(from: start, to: segment.size, by: chunk) {
            let count = min(chunk, Int(segment.size - position))
            let bytes = try segment.file.readBytes(at: position, count: count, disk)
            try disk.writeBytes(bytes, to: file, at: position - start)
        }
        try disk.sync(.file(file))
    }
}
