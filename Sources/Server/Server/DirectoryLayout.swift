import CommitLog
import Glibc
import Host

/// Finds directories whose location endangers their records.
struct DirectoryLayout {
    private let logs: [String]
    private let journals: [String]
    /// With only their parents resolved, because a symbolic link is renamed like a directory.
    private let links: [String]

    init(_ settings: BrokerSettings) {
        let resolved: BrokerSettings = (try? settings.resolvingMetadataDirectory()) ?? settings
        links = (resolved.logDirs + resolved.journalDirs).flatMap { path in
            path.indices.filter { path[$0] == "/" && $0 != path.startIndex }.map {
                MountTable.resolved(String(path[..<$0])) + path[$0...]
            }
        }
        (logs, journals) = (
            resolved.logDirs.map(MountTable.resolved), resolved.journalDirs.map(MountTable.resolved)
        )
    }

    var errors: [SettingsProblem] {
        Set(logs + journals + links).sorted().compactMap { path in
            if journals.contains(path), !logs.contains(path), access(path, F_OK) == 0,
                access(path + "/", F_OK) != 0
            {
                return SettingsProblem(
                    place: "log.journal.dirs", message: "cannot use \(path): it is not a directory")
            }
            let parent: String? = logs.first {
                path.hasPrefix($0 + "/")
                    && LogDirectory.isReserved(String(path.dropFirst($0.count + 1).prefix { $0 != "/" }))
            }
            return parent.map {
                SettingsProblem(
                    place: logs.contains(path) ? "log.dirs" : "log.journal.dirs",
                    message:
                        "\(path) would be taken for a partition of the log directory \($0); move it out of there"
                )
            }
        }
    }

    var warnings: [SettingsProblem] {
        let mounts = MountTable()
        let volatile: [String] = zip(logs, journals).filter {
            !mounts.isInMemory($0) && mounts.isInMemory($1)
        }.map(\.1)
        return Set(volatile).sorted().map {
            SettingsProblem(
                place: "log.journal.dirs",
                message:
                    "\($0) is in memory, so a power loss erases acknowledged records; use persistent storage")
        }
    }
}
