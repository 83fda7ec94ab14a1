import BrokerRuntime
import CommitLog
import Configuration
import Glibc
import Host
import Metadata
import Vocabulary

extension BrokerSettings {
    /// Applies `metadata.log.dir`: afterwards the first of `logDirs` holds the metadata log. Only reads the disks,
    /// and may be repeated.
    ///
    /// Earlier releases ignored the property. A metadata log that is in the first of `log.dirs` therefore stays there.
    func resolvingMetadataDirectory() throws(SettingsProblems) -> BrokerSettings {
        let path = ConfigDefinition.trimmed(broker.properties["metadata.log.dir"] ?? "")
        guard !path.isEmpty, let first = logDirs.first, !Self.isSameDirectory(path, first) else {
            return self
        }
        var settings = self
        if Self.hasMetadataLog(first, of: nodeID) {
            if Self.hasMetadataLog(path, of: nodeID) {
                let message =
                    "both \(path) and \(first) hold a metadata log (__cluster_metadata-0). Compare them with "
                    + "'needletail log dump', and move the outdated one out of its directory"
                throw SettingsProblems(place: "metadata.log.dir", message: message)
            }
            settings.warnings.append(
                LogLine(
                    .warning,
                    "The metadata log stays in the first log directory; see docs/operate/cluster.md to move it to metadata.log.dir.",
                    [("log.dir", first), ("metadata.log.dir", path)]))
        } else if let index = logDirs.firstIndex(where: { Self.isSameDirectory(path, $0) }) {
            settings.logDirs.insert(settings.logDirs.remove(at: index), at: 0)
            settings.journalDirs.insert(settings.journalDirs.remove(at: index), at: 0)
        } else if broker.isControllerOnly {
            (settings.logDirs, settings.journalDirs) = ([path], [path])
        } else {
            settings.logDirs.insert(path, at: 0)
            settings.journalDirs.insert(path, at: 0)
            settings.broker.hasMetadataOnlyDirectory = true
        }
        return settings
    }

    /// A log of Apache Kafka or of another node does not count. One whose owner is unknown does.
    private static func hasMetadataLog(_ path: String, of nodeID: Int32) -> Bool {
        let disk = ReadOnlyDisk(path)
        guard disk.exists(TopicPartition.clusterMetadata.description),
            DirectoryOwnership.kafkaRefusal(for: disk) == nil
        else { return false }
        return (try? LogDirectory.identity(of: disk))?.nodeID.value ?? nodeID == nodeID
    }

    private static func isSameDirectory(_ a: String, _ b: String) -> Bool { canonical(a) == canonical(b) }

    private static func canonical(_ path: String) -> String {
        guard let resolved = realpath(path, nil) else {
            return (path.hasPrefix("/") ? "/" : "")
                + path.split(separator: "/").filter { $0 != "." }.joined(separator: "/")
        }
        defer { free(resolved) }
        return String(cString: resolved)
    }
}
