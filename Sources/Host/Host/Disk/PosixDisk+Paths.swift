import Glibc
import Ports
import Vocabulary

/// Directories as trees: listing and removing them.
extension PosixDisk {
    static func entries(of path: String) throws(DiskError) -> [DirectoryEntry] {
        guard let stream = opendir(path) else { throw error("list", path) }
        defer { closedir(stream) }
        var found: [DirectoryEntry] = []
        while true {
            errno = 0
            guard let entry = readdir(stream) else {
                if errno != 0 { throw error("list", path) }
                break
            }
            let name = withUnsafePointer(to: &entry.pointee.d_name) {
                $0.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
            }
            if name == "." || name == ".." { continue }
            var isDirectory = entry.pointee.d_type == UInt8(DT_DIR)
            if entry.pointee.d_type == UInt8(DT_UNKNOWN) || entry.pointee.d_type == UInt8(DT_LNK) {
                var facts = stat()
                isDirectory = stat("\(path)/\(name)", &facts) == 0 && facts.st_mode & S_IFMT == S_IFDIR
            }
            found.append(DirectoryEntry(name: name, isDirectory: isDirectory))
        }
        return found.sorted { $0.name < $1.name }
    }

    static func removeTree(_ path: String, unlink: (String) -> Int32 = { Glibc.unlink($0) }) throws(DiskError) {
        for entry in try entries(of: path) {
            let below = "\(path)/\(entry.name)"
            if unlink(below) == 0 || errno == ENOENT { continue }
            guard entry.isDirectory, errno == EISDIR || errno == EPERM else { throw error("remove", below) }
            try removeTree(below, unlink: unlink)
        }
        if rmdir(path) != 0, errno != ENOENT { throw error("rmdir", path) }
    }
}
