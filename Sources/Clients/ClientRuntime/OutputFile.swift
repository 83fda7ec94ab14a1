package import ClientSockets
import Glibc

/// A file that a command creates. It appears complete or not at all, and a secret is never readable by others.
package struct OutputFile {
    package let path: String
    private let bytes: [UInt8]
    private let isSecret: Bool

    package init(_ path: String, bytes: [UInt8], isSecret: Bool) {
        self.path = path
        self.bytes = bytes
        self.isSecret = isSecret
    }

    package init(_ path: String, text: String) { self.init(path, bytes: Array(text.utf8), isSecret: false) }
    package init(_ path: String, secret: String) {
        self.init(path, bytes: Array(secret.utf8), isSecret: true)
    }

    /// Also true for a dangling symbolic link.
    package var exists: Bool {
        var status = stat()
        return lstat(path, &status) == 0
    }

    package func isSameFile(as other: String) -> Bool {
        var (own, others) = (stat(), stat())
        return stat(path, &own) == 0 && stat(other, &others) == 0 && own.st_dev == others.st_dev
            && own.st_ino == others.st_ino
    }

    package func write(replacing: Bool) throws(SystemError) {
        let temporary = "\(path).\(getpid()).tmp"
        // In a container, an interrupted process had the same id.
        unlink(temporary)
        let descriptor = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, isSecret ? 0o600 : 0o644)
        guard descriptor >= 0 else { throw Self.error("write", path) }
        defer {
            close(descriptor)
            unlink(temporary)
        }
        guard writeAll(descriptor, bytes), fsync(descriptor) == 0 else { throw Self.error("write", path) }
        // Unlike `rename`, `link` fails if the file exists. Some file systems have no links.
        if replacing || link(temporary, path) != 0 {
            guard replacing || errno != EEXIST, rename(temporary, path) == 0 else {
                throw Self.error("write", path)
            }
        }
        try Self.syncParent(of: path)
    }

    /// Does nothing where a directory cannot be read or synced.
    package static func syncParent(of path: String) throws(SystemError) {
        let parent: String = path.lastIndex(of: "/").map { String(path[...$0]) } ?? "."
        let descriptor = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { return }
        defer { close(descriptor) }
        guard fsync(descriptor) == 0 || errno == EINVAL else { throw error("sync", parent) }
    }

    package static func makeDirectories(_ path: String) throws(SystemError) {
        let bytes = Array(path.utf8)
        for end in 1...max(1, bytes.count) where end >= bytes.count || bytes[end] == UInt8(ascii: "/") {
            let prefix = String(decoding: bytes.prefix(end), as: UTF8.self)
            if mkdir(prefix, 0o755) == 0 {
                try syncParent(of: prefix)
            } else if errno != EEXIST {
                throw error("create", prefix)
            }
        }
    }

    private static func error(_ action: String, _ path: String) -> SystemError {
        SystemError("cannot \(action) \(path): \(describe(errno))")
    }
}
