import CLinux
import Glibc
package import Ports
import Synchronization

/// A directory whose owner is not known yet. It is neither created nor locked, and every change fails.
package final class ReadOnlyDisk: Disk {
    package let name: String
    /// Indexed by `FileID`. No descriptor stays open between calls.
    private let paths = Mutex<[String]>([])

    package init(_ path: String) { name = path }

    package func list(_ directory: String) throws(DiskError) -> [DirectoryEntry] {
        let entries = try DescriptorShortage.retry(
            freeDescriptor: { false }, { () throws(DiskError) in try PosixDisk.entries(of: full(directory)) })
        return entries.filter { !directory.isEmpty || $0.name != DirectoryLock.fileName }
    }

    package func exists(_ path: String) -> Bool { access(full(path), F_OK) == 0 }
    package func fileIdentity(_ path: String) -> UInt64? { FileOrigin(full(path))?.identity }

    package func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> FileID {
        guard mode == .existing else { throw refusal }
        let path = full(path)
        guard access(path, F_OK) == 0 else { throw PosixDisk.error("open", path) }
        return paths.withLock { paths in
            paths.append(path)
            return FileID(paths.count - 1)
        }
    }

    package func close(_ file: FileID) {}

    package func size(_ file: FileID) throws(DiskError) -> Int64 {
        let path = paths.withLock { $0[file.value] }
        var status = stat()
        guard stat(path, &status) == 0 else { throw PosixDisk.error("stat", path) }
        return Int64(status.st_size)
    }

    package func read(_ file: FileID, at position: Int64, into buffer: UnsafeMutableRawBufferPointer)
        throws(DiskError) -> Int
    {
        let path = paths.withLock { $0[file.value] }
        let descriptor = try DescriptorShortage.open(
            path, freeDescriptor: { false }, by: { nt_open_read_only($0) })
        defer { Glibc.close(descriptor) }
        guard let count = PositionalIO.readAll(into: buffer, descriptor, position) else {
            throw PosixDisk.error("read", path)
        }
        return count
    }

    /// Reports nothing as cached, so that the caller uses `read`.
    package func readResident(_ file: FileID, at position: Int64, into buffer: UnsafeMutableRawBufferPointer)
        -> Int
    {
        0
    }

    package func createDirectory(_ path: String) throws(DiskError) { throw refusal }
    package func removeDirectory(_ path: String) throws(DiskError) { throw refusal }
    package func rename(_ path: String, to newPath: String) throws(DiskError) { throw refusal }
    package func remove(_ path: String) throws(DiskError) { throw refusal }
    package func write(_ pieces: [UnsafeRawBufferPointer], to file: FileID, at position: Int64)
        throws(DiskError)
    {
        throw refusal
    }
    package func truncate(_ file: FileID, to size: Int64) throws(DiskError) { throw refusal }
    package func reserve(_ file: FileID, upTo size: Int64) -> Bool { false }
    package func sync(_ target: SyncTarget) throws(DiskError) { throw refusal }
    package func syncAll() throws(DiskError) { throw refusal }
    package func space() throws(DiskError) -> DiskSpace { throw refusal }

    private var refusal: DiskError { PosixDisk.error("write", name, EROFS) }
    private func full(_ path: String) -> String { path.isEmpty ? name : "\(name)/\(path)" }
}
