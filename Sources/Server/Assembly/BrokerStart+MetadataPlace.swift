import BrokerRuntime
import CommitLog
import Ports
import Vocabulary

extension BrokerStart {
    /// Whether the metadata log can be where it must be, in the first directory. Looks only.
    ///
    /// With `log.dirs` in another order, or after the loss of its first disk, a start would make a new metadata log, find no
    /// topic in it, and set the partitions of all aside as nobody's.
    /// - Throws: when another directory has the metadata log, or none has it and there are partitions and no other broker to fetch it from.
    static func checkMetadataPlace(_ disks: [any Disk], isAlone: Bool) throws(StartError) {
        let log = TopicPartition.clusterMetadata.description
        guard let first = disks.first, !first.exists(log) else { return }
        do throws(DiskError) {
            if try first.list("").contains(where: { $0.name == log }) { return }
        } catch {
            // One that cannot be read is refused when it is opened.
            guard error.reason == .notFound else { return }
        }
        for disk in disks.dropFirst() where disk.exists(log) {
            throw StartError(
                "The metadata log (\(log)) is in \(disk.name), but the first entry of log.dirs is \(first.name). "
                    + "List \(disk.name) first. If metadata.log.dir is set, it must name that directory.")
        }
        for disk in disks where isAlone {
            guard let partition = try? LogDirectory.partitions(on: disk).first else { continue }
            throw StartError(
                "\(first.name), the first entry of log.dirs, has no metadata log (\(log)), but \(disk.name) holds partitions "
                    + "such as \(partition). Restore the metadata log, or start with empty log directories.")
        }
    }
}
