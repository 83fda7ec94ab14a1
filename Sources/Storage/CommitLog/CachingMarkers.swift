package import Ports
package import Vocabulary

/// An empty file in a log directory for each topic whose logs may hold acknowledged records that are not fsynced.
package enum CachingMarkers {
    private static let prefix: String = ".caches-writes."

    static func topic(of entry: DirectoryEntry) -> TopicID? {
        !entry.isDirectory && entry.name.hasPrefix(prefix)
            ? TopicID(String(entry.name.dropFirst(prefix.count))) : nil
    }

    /// Creates or removes each topic's marker. It blocks, and can be repeated after a failure.
    package static func apply(_ changes: [TopicID: Bool], on disk: any Disk) throws(DiskError) {
        for (topic, isMarked) in changes.sorted(by: { $0.key < $1.key }) {
            let name = "\(prefix)\(topic)"
            if disk.exists(name) == isMarked { continue }
            if isMarked { disk.close(try disk.open(name, .create)) } else { try disk.remove(name) }
        }
        try disk.sync(.directory(""))
    }
}
