import Glibc
import Host

/// A directory that the system may erase although no disk has failed.
enum VolatilePlace: Equatable {
    /// On tmpfs or ramfs.
    case memory
    /// In a directory that a boot, systemd-tmpfiles or a unit's `PrivateTmp` clears.
    case temporary(root: String)

    private static let temporaryRoots: [String] = ["/tmp", "/var/tmp"]

    /// Nil for a durable place, and inside a private directory in `/tmp`. Such a directory, as from `mktemp -d`,
    /// was created in order to be temporary, whereas `/tmp/kafka/logs` comes from a sample file or a tutorial.
    /// - Parameter path: absolute, without symbolic links.
    init?(_ path: String, mounts: MountTable, isPrivate: (String) -> Bool = Self.hasPrivateMode) {
        if mounts.isInMemory(path) {
            self = .memory
            return
        }
        guard
            let root = Self.temporaryRoots.first(where: { (path + "/").utf8.starts(with: ($0 + "/").utf8) }),
            // Nothing clears a volume that is mounted there.
            mounts.mountPoint(containing: path).utf8.count <= root.utf8.count
        else { return nil }
        let names: [Substring] = path.dropFirst(root.count).split(separator: "/")
        if names.count > 1, isPrivate("\(root)/\(names[0])") { return nil }
        self = .temporary(root: root)
    }

    private static func hasPrivateMode(_ path: String) -> Bool {
        var status: stat = stat()
        return stat(path, &status) == 0 && status.st_mode & 0o077 == 0
    }

    /// Completes a sentence that begins with the path.
    var danger: String {
        switch self {
        case .memory: "is in memory, so a reboot erases acknowledged records"
        case .temporary(let root):
            "is in \(root), which the system may clear at a restart, or when files grow old"
        }
    }
}
