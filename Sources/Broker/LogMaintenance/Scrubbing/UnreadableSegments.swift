import CommitLog
import Partitions
import Ports
import Vocabulary

/// Segments that the host failed to send from, to be checked by the scrubber.
///
/// The host knows only the file. Clients retry at once, so reports are collected and resolved together.
struct UnreadableSegments {
    private static let filesMax = 100

    /// By the name of the disk.
    private var files = [String: Set<FileID>]()

    mutating func add(_ file: FileID, on disk: any Disk) {
        if files[disk.name, default: []].count < Self.filesMax { files[disk.name, default: []].insert(file) }
    }

    /// The affected partitions, each with the base offset of its first reported segment.
    mutating func take(among partitions: @autoclosure () -> [Partition]) -> [(Partition, Offset)] {
        if files.isEmpty { return [] }
        defer { files = [:] }
        return partitions().compactMap { partition in
            guard let reported = files[partition.disk.disk.name] else { return nil }
            return partition.reader?.firstBaseOffset(of: reported).map { (partition, $0) }
        }
    }
}
