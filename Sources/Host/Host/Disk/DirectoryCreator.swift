import CLinux
import Glibc
import Ports

/// Creates a log directory so that it survives a power loss.
struct DirectoryCreator {
    var fsync: (Int32) -> Int32 = Glibc.fsync

    /// Creates the directory and its ancestors, and fsyncs the parent of each new one.
    func create(_ path: String) throws(DiskError) {
        if mkdir(path, 0o755) == 0 { return try syncParent(of: path) }
        if errno == EEXIST {
            // A directory that was never locked may have been made by a script a moment ago.
            if access("\(path)/\(DirectoryLock.fileName)", F_OK) != 0 { try syncParent(of: path) }
            return
        }
        guard errno == ENOENT else { throw PosixDisk.error("mkdir", path) }
        let (parent, _) = FileTable.split(path)
        guard !parent.isEmpty else { throw PosixDisk.error("mkdir", path, ENOENT) }
        try create(parent)
        if mkdir(path, 0o755) != 0, errno != EEXIST { throw PosixDisk.error("mkdir", path) }
        try syncParent(of: path)
    }

    private func syncParent(of path: String) throws(DiskError) {
        let parent = path + "/.."
        let descriptor = nt_open_directory(parent)
        guard descriptor >= 0 else {
            if errno == EACCES { return }
            throw PosixDisk.error("open", parent)
        }
        defer { close(descriptor) }
        // The parent of a mount point may be on a read-only file system.
        while fsync(descriptor) != 0, errno != EINVAL, errno != EROFS {
            if errno != EINTR { throw PosixDisk.error("fsync", parent) }
        }
    }
}
