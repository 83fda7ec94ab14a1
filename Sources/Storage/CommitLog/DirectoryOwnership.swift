package import Ports
import Vocabulary

/// Tells from its files which program has used a log directory. Only reads.
package enum DirectoryOwnership {
    /// The error message for a directory of Apache Kafka, whose `meta.properties` may look like ours.
    ///
    /// - Returns: nil for any other directory, and for an unreadable one, which fails when it is opened.
    package static func kafkaRefusal(for disk: any Disk) -> String? {
        guard let evidence = try? kafkaEvidence(disk) else { return nil }
        return "\(disk.name) is a log directory of Apache Kafka (\(evidence)), which Needletail cannot use. "
            + "Nothing was changed. Use an empty directory, and copy the topics over the Kafka protocol."
    }

    /// Whether a Needletail broker has run on the directory, as opposed to only formatting it.
    @_optimize(none)
    package static func hasBeenUsed(_ disk: any Disk) throws(DiskError) -> Bool {
        try disk.list("").contains { entry in
            if !entry.isDirectory { return isOnlyOurs(entry) || entry.name == LogDirectory.cleanMarker }
            return entry.name != metadataLog && LogDirectory.partition(named: entry.name) != nil
        }
    }

    private static let metadataLog = "__cluster_metadata-0"

    private static func isOnlyOurs(_ entry: DirectoryEntry) -> Bool {
        !entry.isDirectory
            && (entry.name.hasPrefix("journal-")
                || [StorageEpochFile.fileName, CheckpointJournal.fileName, JournalReference.fileName]
                    .contains(entry.name))
    }

    @_optimize(none)
    private static func kafkaEvidence(_ disk: any Disk) throws(DiskError) -> String? {
        let properties = String(decoding: try disk.readWhole(DirectoryIdentity.fileName) ?? [], as: UTF8.self)
            .split(whereSeparator: \.isNewline)
        if properties.contains(where: { $0.hasPrefix("broker.id=") }) {
            return "its meta.properties is from ZooKeeper mode"
        }
        if try disk.readWhole(metadataLog + "/quorum-state")?.starts(with: "{\"".utf8) == true {
            return "it holds a KRaft metadata log"
        }
        // Earlier releases took over Kafka's further log directories, and left the following in place.
        let evidence =
            ["bootstrap.checkpoint", "cleaner-offset-checkpoint"].first(where: disk.exists).map {
                "it holds \($0)"
            }
            ?? (properties.contains(where: isJavaDateComment)
                ? "its meta.properties was written by Java" : nil)
        // A listing of many partitions is slow, so it comes last.
        guard let evidence, try !disk.list("").contains(where: isOnlyOurs) else { return nil }
        return evidence
    }

    /// `#Tue Mar 03 10:15:00 UTC 2026`
    private static func isJavaDateComment(_ line: Substring) -> Bool {
        let words = line.split(separator: " ")
        return line.hasPrefix("#") && words.count == 6 && words[3].contains(":") && Int(words[5]) != nil
    }
}
