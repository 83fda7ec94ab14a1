package import CommitLog
import Metadata
package import Partitions
import Ports
import Vocabulary

/// A log directory as a start finds it.
package struct OpenedDirectory: Sendable {
    package let disk: BrokerDisk
    /// Nil when it could not be opened.
    package let directory: LogDirectory?
    package let failure: String?
    /// A separate `metadata.log.dir`, which takes no replicas.
    let isMetadataOnly: Bool
    var wasClean: Bool { directory?.wasClean ?? false }

    package init(disk: BrokerDisk, directory: LogDirectory?, failure: String?, isMetadataOnly: Bool = false) {
        self.isMetadataOnly = isMetadataOnly
        self.disk = disk
        self.directory = directory
        self.failure = failure
    }
}

/// The log directories of this broker, in the order of `log.dirs`, and how many partitions lie in each.
package final class LogDirectories: RandomAccessCollection {
    package struct Entry {
        package let disk: BrokerDisk
        /// Nil when it could not be opened.
        let directory: LogDirectory?
        var isMetadataOnly = false
        var partitionCount = 0
        /// The result of the last periodic check.
        var space: DiskSpace?
        /// Gets no new replicas (KIP-1066).
        fileprivate(set) var isCordoned = false
        /// It started empty while sole replicas were missing. It gets new replicas only if no other can.
        var mayBeUnmounted = false
        var pace = DiskPace()

        var isOffline: Bool { disk.standing == .offline }
        /// What outlives a crash of the logs that lie there; nil where nothing can be written any more.
        package var checkpoints: Checkpoints? { isOffline ? nil : directory?.checkpoints }
    }

    private static let preferencesMax: Int = 100_000

    private var entries: [Entry]
    private var preferences: [TopicPartition: Int] = [:]

    init(_ opened: [OpenedDirectory]) {
        entries = opened.map { Entry(disk: $0.disk, directory: $0.directory, isMetadataOnly: $0.isMetadataOnly) }
    }

    package var startIndex: Int { 0 }
    package var endIndex: Int { entries.count }
    package subscript(index: Int) -> Entry {
        get { entries[index] }
        set { entries[index] = newValue }
    }

    package func index(of disk: BrokerDisk) -> Int? { entries.firstIndex { $0.disk === disk } }

    /// - Parameter names: as `cordoned.log.dirs` has them.
    func cordon(_ names: [String]) {
        for index in entries.indices { entries[index].isCordoned = names.contains("*") || names.contains(entries[index].disk.disk.name) }
    }

    /// Remembers where a replica that does not exist yet is wanted, which saves copying it twice (KIP-113).
    func prefer(_ index: Int, for partition: TopicPartition) {
        guard TopicName.problem(partition.topic) == nil else { return }
        if preferences.count >= Self.preferencesMax { preferences = [:] }
        preferences[partition] = index
    }

    /// - Returns: nil unless the preferred directory can still take a replica.
    func takePreference(for partition: TopicPartition) -> Int? {
        guard let index = preferences.removeValue(forKey: partition) else { return nil }
        return entries[index].disk.standing == .open && !entries[index].isCordoned ? index : nil
    }

    /// The directory by its id; for one not chosen yet that with the fewest partitions among those that may be written.
    ///
    /// - Parameter isElsewhereToo: other brokers have the partition: then one whose directory is gone for good begins anew in another.
    /// - Parameter isStalled: such a disk, like a slow one, is avoided if there is a choice.
    func choose(for place: UUID128?, isElsewhereToo: Bool = false, isStalled: (BrokerDisk) -> Bool = { _ in false }) -> Int? {
        if let place, place != ReplicaDirectory.unassigned, place != ReplicaDirectory.migrating {
            if let index = entries.firstIndex(where: { $0.disk.directoryID == place && !$0.isOffline }) { return index }
            // It may be on one that cannot be opened now.
            if !isElsewhereToo || entries.contains(where: \.isOffline) { return nil }
        }
        func best(_ isAllowed: (Entry) -> Bool) -> Int? {
            entries.indices.filter { !entries[$0].isMetadataOnly && isAllowed(entries[$0]) }.min { entries[$0].partitionCount < entries[$1].partitionCount }
        }
        let hasRoom = { (entry: Entry) in entry.disk.standing == .open || entry.disk.standing == .throttled }
        let isOpen = { (entry: Entry) in hasRoom(entry) && !entry.isCordoned && !entry.mayBeUnmounted }
        if let index = best({ isOpen($0) && !$0.pace.isSlow && !isStalled($0.disk) }) { return index }
        return best(isOpen) ?? best { hasRoom($0) && !$0.isCordoned } ?? best(hasRoom) ?? best { !$0.isOffline }
    }
}

/// How much must be free on a disk. Source: `log.dir.min.free.bytes`, `log.dir.throttle.free.bytes`.
struct SpaceLimits {
    let minFree: Int64
    let throttleFree: Int64

    /// Down at the thresholds, up again a tenth above them, so that it does not flicker.
    func standing(available: Int64, was: BrokerDisk.Standing) -> BrokerDisk.Standing {
        func margin(_ bytes: Int64) -> Int64 { min(bytes, .max / 2) + min(bytes, .max / 2) / 10 }
        if available < (was == .full ? margin(minFree) : minFree) { return .full }
        let wasLow = was == .full || was == .throttled
        if available < (wasLow ? margin(throttleFree) : throttleFree) { return .throttled }
        return .open
    }
}
