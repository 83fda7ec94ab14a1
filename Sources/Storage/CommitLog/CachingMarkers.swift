package import Ports
package import Vocabulary

/// A file in a log directory for each topic whose logs may hold acknowledged records that are not fsynced.
///
/// After a crash it applies to the whole topic. After a clean shutdown it applies to the partitions that it lists, which
/// have not been in the ISR since an earlier crash.
package enum CachingMarkers {
    package typealias Lists = [TopicID: Set<Int32>]

    private static let prefix: String = ".caches-writes."

    static func topic(of entry: DirectoryEntry) -> TopicID? {
        !entry.isDirectory && entry.name.hasPrefix(prefix)
            ? TopicID(String(entry.name.dropFirst(prefix.count))) : nil
    }

    static func listed(in entries: [DirectoryEntry], on disk: any Disk) throws(DiskError) -> Lists {
        var lists: Lists = [:]
        for entry in entries {
            guard let topic = topic(of: entry), let bytes = try disk.readWhole(entry.name) else { continue }
            lists[topic] = Set(
                String(decoding: bytes, as: UTF8.self).split(separator: "\n").compactMap { Int32($0) })
        }
        return lists
    }

    /// Leaves only markers with these lists. Every log must be durable.
    static func reduce(to lists: Lists, on disk: any Disk) throws(DiskError) {
        for (topic, partitions) in lists.sorted(by: { $0.key < $1.key }) {
            try disk.replaceWhole(
                "\(prefix)\(topic)", partitions.sorted().flatMap { "\($0)\n".utf8 }, directory: "")
        }
        for entry in try disk.list("") {
            if let topic = topic(of: entry), lists[topic] == nil { try disk.remove(entry.name) }
        }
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
