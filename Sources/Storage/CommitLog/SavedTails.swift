import Ports
import Synchronization
package import Vocabulary

/// The copies of truncated records in one log directory: `<topic>-<partition>.<offset>.<time>-truncated`.
///
/// The time is part of the name, so that retention continues across restarts.
package final class SavedTails: Sendable {
    private static let suffix = "-truncated"
    private let tails = Mutex<[(name: String, savedAt: Int64)]>([])

    static func name(_ partition: TopicPartition, from offset: Offset, savedAt: Int64) -> String {
        // A file name has at most 255 bytes.
        "\(partition.topic.prefix(180))-\(partition.partition).\(offset).\(savedAt)\(suffix)"
    }

    /// Ignores a name that is not a saved tail's.
    func add(_ name: String) {
        guard name.hasSuffix(Self.suffix) else { return }
        let parts = name.dropLast(Self.suffix.count).split(separator: ".")
        guard parts.count >= 3, let savedAt = Int64(parts[parts.count - 1]) else { return }
        tails.withLock { $0.append((name, savedAt)) }
    }

    package var isEmpty: Bool { tails.withLock { $0.isEmpty } }

    /// Forgets the tails that are at least `retentionMs` old.
    /// - Returns: their directories, for the caller to remove.
    package func takeExpired(retentionMs: Int64, now: Timestamp) -> [String] {
        let limit = now.milliseconds.subtracting(retentionMs)
        return tails.withLock { tails in
            defer { tails.removeAll { $0.savedAt <= limit } }
            return tails.filter { $0.savedAt <= limit }.map(\.name)
        }
    }
}

extension Log {
    /// Durably copies the batches from `offset` on into a directory next to the log's. Waits for the disk.
    ///
    /// - Returns: the directory's name.
    /// - Throws: `.disk` with `.noSpace` if the copy would take more than half of the free space.
    @_optimize(none)
    package func saveTail(from offset: Offset, now: Timestamp) throws(LogError) -> String {
        var parts = segments[segmentIndex(for: offset)...].map {
            (segment: $0, position: Int64(0), baseOffset: $0.baseOffset)
        }
        if offset > parts[0].baseOffset {
            let place = try place(of: offset, in: parts[0].segment)
            parts[0].position = place?.position ?? parts[0].segment.size
            parts[0].baseOffset = place.map { Offset($0.baseOffset) } ?? offset
        }
        var savedAt = now.milliseconds
        while disk.exists(SavedTails.name(topicPartition, from: offset, savedAt: savedAt)) { savedAt += 1 }
        let name = SavedTails.name(topicPartition, from: offset, savedAt: savedAt)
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
            try disk.rename(temporary, to: name)
            try disk.sync(.directory(name))
            try disk.sync(.directory(""))
        } catch {
            for path in [temporary, name] { try? disk.removeDirectory(path) }
            throw .disk(error)
        }
        checkpoints?.savedTails.add(name)
        return name
    }

    private func copy(_ segment: Segment, from start: Int64, to path: String) throws(DiskError) {
        let file = try disk.writeWhole(path, [])
        defer { disk.close(file) }
        let chunk = 1 << 20
        for position in stride(from: start, to: segment.size, by: chunk) {
            let count = min(chunk, Int(segment.size - position))
            let bytes = try disk.readBytes(segment.log, at: position, count: count)
            try disk.writeBytes(bytes, to: file, at: position - start)
        }
        try disk.sync(.file(file))
    }
}
