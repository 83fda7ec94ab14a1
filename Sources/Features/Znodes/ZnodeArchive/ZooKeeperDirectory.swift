import Glibc
import Vocabulary

/// The snapshots and transaction logs of a stopped ZooKeeper server. They are only read.
package struct ZooKeeperDirectory {
    struct File: Equatable {
        let path: String
        let zxid: Int64
        fileprivate let identity: [UInt]
        /// Logs are preallocated, so the size alone does not show a write.
        fileprivate let sizeAndTime: [Int]
    }

    private let dataDirectory: String
    private let logDirectory: String
    private let snapshots: [File]
    private let logs: [File]

    /// Takes `dataDir` and `dataLogDir`, or their `version-2` directories. Nil if `path` is not a directory.
    package init?(_ path: String, logDirectory: String?) throws {
        guard Files.isDirectory(path) else { return nil }
        dataDirectory = path
        self.logDirectory = logDirectory ?? path
        snapshots = try Self.files("snapshot", in: path)
        logs = try Self.files("log", in: logDirectory ?? path)
        if snapshots.isEmpty, logs.isEmpty {
            throw ArchiveError("\(path) has no snapshots or transaction logs; pass ZooKeeper's dataDir")
        }
    }

    package func read() throws -> ImportSource {
        try requireStopped()
        return try LogReplay.run(snapshots: snapshots, logs: logs)
    }

    /// ZooKeeper takes no lock. It shows by an open log, or by files that have changed since `init`.
    package func requireStopped() throws {
        let remedy = "stop every ZooKeeper server, then run the import again"
        if let process = writingProcess() {
            throw ArchiveError("process \(process) has a transaction log open for writing; \(remedy)")
        }
        guard try Self.files("snapshot", in: dataDirectory) == snapshots,
            try Self.files("log", in: logDirectory) == logs
        else {
            throw ArchiveError("ZooKeeper's files changed during the import; \(remedy)")
        }
    }

    /// Sees only the processes that this user may inspect.
    private func writingProcess() -> String? {
        let identities = Set(logs.map(\.identity))
        return ((try? Files.list("/proc")) ?? []).filter { Int($0) != nil }.first { process in
            ((try? Files.list("/proc/\(process)/fd")) ?? []).contains { descriptor in
                let path = "/proc/\(process)/fd/\(descriptor)"
                var link = stat()
                guard lstat(path, &link) == 0, link.st_mode & S_IWUSR != 0, let file = Files.status(path)
                else { return false }
                return identities.contains([file.st_dev, file.st_ino])
            }
        }
    }

    private static func files(_ kind: Substring, in base: String) throws -> [File] {
        let directory = Files.isDirectory(base + "/version-2") ? base + "/version-2" : base
        var files: [File] = []
        for name in try Files.list(directory) {
            var parts = name.split(separator: ".")
            if parts.last == "gz" || parts.last == "snappy" { parts.removeLast() }
            guard parts.count == 2, parts[0] == kind, let zxid = Int64(parts[1], radix: 16), zxid >= 0 else {
                continue
            }
            let path = directory + "/" + name
            guard let status = Files.status(path) else { throw ArchiveError(cannot: "read", path) }
            files.append(
                File(
                    path: path, zxid: zxid, identity: [status.st_dev, status.st_ino],
                    sizeAndTime: [status.st_size, status.st_mtim.tv_sec, status.st_mtim.tv_nsec]))
        }
        return files.sorted { ($0.zxid, $0.path) < ($1.zxid, $1.path) }
    }
}
