import BrokerRuntime
import CommitLog
import Metadata
import Ports
import Vocabulary

/// Keeps partitions out of directories that are only for the metadata log, and notices when that log has gone missing.
enum DirectoryRoles {
    /// In each of `log.dirs` while the metadata log is in a separate `metadata.log.dir`.
    private static let metadataElsewhere = MarkerFile(name: "metadata-log-elsewhere")
    private static let metadataLog = TopicPartition.clusterMetadata.description

    /// Only reads.
    static func check(_ disks: [any Disk], _ config: BrokerConfig) throws(StartError) {
        guard let first = disks.first else { return }
        for disk in disks where config.isControllerOnly {
            guard let partition = anyPartition(on: disk) else { continue }
            throw StartError(
                "process.roles lacks the broker role, but \(disk.name) holds partitions such as \(partition). Nothing was "
                    + "changed. Start with the broker role and run 'needletail cluster drain \(config.nodeID)' first."
            )
        }
        if config.hasMetadataOnlyDirectory, let partition = anyPartition(on: first) {
            throw StartError(
                "metadata.log.dir, \(first.name), holds partitions such as \(partition). Add it to log.dirs, "
                    + "and move them to other directories before you remove it there.")
        }
        guard first.exists(metadataLog) else { return try checkMissingLog(disks, config) }
        if config.hasMetadataOnlyDirectory, (try? LogDirectory.identity(of: first)) == nil {
            throw StartError(
                "metadata.log.dir, \(first.name), holds a metadata log but no readable meta.properties. If you moved "
                    + "\(metadataLog) there from a log directory, move it back: a voter is identified by its directory."
            )
        }
    }

    /// A node with other voters may fetch the log again, but only into a directory that is meant for it.
    private static func checkMissingLog(_ disks: [any Disk], _ config: BrokerConfig) throws(StartError) {
        let candidates = config.quorum.isAlone ? disks[...] : disks.prefix(1)
        guard let marked = candidates.first(where: metadataElsewhere.isSet) else { return }
        throw StartError(
            "\(disks[0].name) has no metadata log (\(metadataLog)), and this node last kept it in a separate "
                + "metadata.log.dir. Check that property, and that its volume is mounted. To start without that log, "
                + "delete \(marked.name)/metadata-log-elsewhere.")
    }

    /// Records which directories lack the metadata log by design. A directory that cannot be written fails by itself.
    static func mark(_ disks: [any Disk], _ config: BrokerConfig) {
        for (index, disk) in disks.enumerated() {
            let isElsewhere = config.hasMetadataOnlyDirectory && index > 0
            guard isElsewhere != metadataElsewhere.isSet(on: disk) else { continue }
            try? isElsewhere ? metadataElsewhere.set(on: disk) : metadataElsewhere.clear(on: disk)
        }
    }

    private static func anyPartition(on disk: any Disk) -> TopicPartition? {
        (try? LogDirectory.partitions(on: disk))?.first { $0 != .clusterMetadata }
    }
}
