import BrokerRuntime
import CommitLog
import Host
import Ports
import Vocabulary

/// Keeps a start from mistaking an empty directory for the node's storage. Only reads.
///
/// A missing volume, a wrong working directory and a new disk all look the same, so only the operator can tell.
enum EmptyStorage {
    /// For a single broker, which would begin a new cluster. `DirectoryCheck` does the same for a member of a quorum.
    static func refuseNewCluster(_ settings: BrokerSettings) throws(SettingsProblems) {
        guard settings.broker.quorum.isAlone, let first = settings.logDirs.first,
            lacks(TopicPartition.clusterMetadata.description, in: first)
        else { return }
        let paths: String = settings.logDirs.map(MountTable.resolved).joined(separator: ", ")
        throw SettingsProblems(
            place: "log.dirs",
            message:
                "no cluster is stored in \(paths). Nothing was changed. If this broker has run before, check "
                + "log.dirs, the working directory and that the volume is mounted. For a new cluster, run "
                + "'needletail format FILE', or start once with --format.")
    }

    /// For a further log directory, which then stays offline.
    static func checkFormatted(_ path: String) throws(DiskError) {
        do { if try LogDirectory.identity(of: ReadOnlyDisk(path)) != nil { return } } catch { return }
        throw DiskError(
            .notFound, "open", path,
            detail:
                "\(MountTable.resolved(path)) is not formatted. Mount its volume. If it is a new disk, stop the "
                + "broker and run 'needletail format FILE --ignore-formatted', or start once with --format")
    }

    /// False for an unreadable directory, which reports its own error when it is opened.
    private static func lacks(_ name: String, in path: String) -> Bool {
        let disk: ReadOnlyDisk = ReadOnlyDisk(path)
        if disk.exists(name) { return false }
        do throws(DiskError) {
            return try !disk.list("").contains { $0.name == name }
        } catch {
            return error.reason == .notFound
        }
    }
}
