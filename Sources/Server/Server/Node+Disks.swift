import Assembly
import BrokerCore
import BrokerRuntime
import Host
import Logging
import Metadata
import Platform
import Ports
import Replicas
import Vocabulary

// Checks, opens and releases the directories of a node.
extension Node {
    /// Before any directory is created or gets a lock file.
    static func checkDirectories(_ settings: BrokerSettings) throws(SettingsProblems) {
        let settings = try settings.resolvingMetadataDirectory()
        // An error about a relative path would hide a wrong working directory.
        let disk = { (path: String) in ReadOnlyDisk(path.hasPrefix("/") ? path : MountTable.resolved(path)) }
        do throws(StartError) {
            try DirectoryCheck.run(
                config: settings.broker, disks: settings.logDirs.map(disk),
                journals: settings.journalDirs.map(disk))
        } catch {
            throw SettingsProblems(place: "log.dirs", message: error.description)
        }
    }

    /// One that another broker uses, or the first, ends the start; another that fails is left out, as one
    /// that fails later.
    static func openDisks(
        _ paths: [String], formats: Bool, _ budget: DescriptorBudget, _ logger: Logger
    ) throws(SettingsProblems) -> [any Disk] {
        var disks: [any Disk] = []
        var problems: [SettingsProblem] = []
        for (index, path) in paths.enumerated() {
            do throws(DiskError) {
                try checkMounted(path)
                if index > 0, !formats { try EmptyStorage.checkFormatted(path) }
                disks.append(try PosixDisk(path, descriptorsMax: budget.filesPerDisk))
            } catch {
                let why = error.detail.isEmpty ? "\(error)" : error.detail
                if index == 0 || error.operation == "lock" {
                    problems.append(SettingsProblem(place: "log.dirs", message: "cannot use \(path): \(why)"))
                } else {
                    logger.error(
                        "A log directory cannot be used.",
                        metadata: ["log.dir": "\(path)", "reason": "\(error)"])
                    disks.append(UnusableDisk(path, DiskError(.offline, error.operation, path, detail: why)))
                }
            }
        }
        if !problems.isEmpty { throw SettingsProblems(problems: problems) }
        return disks
    }

    /// A mount point without its volume looks like a new directory, and must not be formatted.
    static func checkMounted(_ path: String) throws(DiskError) {
        guard !ReadOnlyDisk(path).exists("meta.properties"),
            let volume = MountTable().missingVolume(containing: MountTable.resolved(path))
        else { return }
        throw DiskError(
            .notFound, "open", path,
            detail:
                "/etc/fstab lists a volume at \(volume), which is not mounted. Mount it, or remove it from that file"
        )
    }

    /// For each log directory the disk of its journal: its own, or one that some may share.
    static func openJournalDisks(
        _ settings: BrokerSettings, _ disks: [any Disk], _ budget: DescriptorBudget
    ) throws(SettingsProblems) -> [any Disk] {
        var open = Dictionary(zip(settings.logDirs, disks)) { first, _ in first }
        var journals: [any Disk] = []
        for path in settings.journalDirs {
            do throws(DiskError) {
                if open[path] == nil { open[path] = try PosixDisk(path, descriptorsMax: 8) }
                journals.append(open[path]!)
            } catch {
                release(Array(open.values))
                let why = error.detail.isEmpty ? "\(error)" : error.detail
                throw SettingsProblems(place: "log.journal.dirs", message: "cannot use \(path): \(why)")
            }
        }
        return journals
    }

    static func reportLimits(of disk: any Disk, to logger: Logger) {
        guard disk is PosixDisk, disk.pageCacheID == nil else { return }
        let reason: String =
            disk.isSyncAllReliable
            ? "the boot id in /proc/sys or the device in /sys is hidden, as by ProcSubset=pid"
            : "it needs ext4 or XFS, and Linux 5.8; starts and stops with many partitions are slower too"
        logger.notice(
            "For topics with write.caching, a kill of this broker counts as a power loss.",
            metadata: ["directory": "\(disk.name)", "reason": "\(reason)"])
    }

    /// Behind the last thread that writes to them.
    static func release(_ disks: [any Disk]) {
        for disk in disks { (disk as? PosixDisk)?.release() }
    }
}
