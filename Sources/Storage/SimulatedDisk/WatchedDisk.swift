package import Ports
import Synchronization

/// A disk that tells before each call that reads, writes, syncs or changes a name. The call waits until the watcher returns: so a test
/// can hold it up, and look at what goes on meanwhile.
package final class WatchedDisk<Watched: Disk>: Disk {
    package let disk: Watched

    package init(_ disk: Watched) { self.disk = disk }

    private let watcher = Mutex<(@Sendable (DiskOperation) -> Void)?>(nil)
    private let bytes = Atomic(0)
    private let written = Atomic(0)

    /// How many bytes reads have asked for.
    package var bytesRead: Int { bytes.load(ordering: .relaxed) }

    package var bytesWritten: Int { written.load(ordering: .relaxed) }

    package func watch(_ watcher: (@Sendable (DiskOperation) -> Void)?) { self.watcher.withLock { $0 = watcher } }
    private func tell(_ operation: DiskOperation) { watcher.withLock { $0 }?(operation) }

    package var name: String { disk.name }
    package var isSyncAllReliable: Bool { disk.isSyncAllReliable }
    package func list(_ directory: String) throws(DiskError) -> [DirectoryEntry] { try disk.list(directory) }
    package func createDirectory(_ path: String) throws(DiskError) { try disk.createDirectory(path) }
    package func removeDirectory(_ path: String) throws(DiskError) { try disk.removeDirectory(path) }
    package func rename(_ path: String, to newPath: String) throws(DiskError) {
        tell(.rename)
        try disk.rename(path, to: newPath)
    }
    package func remove(_ path: String) throws(DiskError) {
        tell(.remove)
        try disk.remove(path)
    }
    package func exists(_ path: String) -> Bool { disk.exists(path) }
    package func fingerprint(ofDirectory directory: String) -> UInt64? { disk.fingerprint(ofDirectory: directory) }
    package func fileIdentity(_ path: String) -> UInt64? { disk.fileIdentity(path) }
    package func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> FileID {
        tell(.open)
        return try disk.open(path, mode)
    }
    package func close(_ file: FileID) { disk.close(file) }
    package func size(_ file: FileID) throws(DiskError) -> Int64 { try disk.size(file) }
    package func write(_ pieces: [UnsafeRawBufferPointer], to file: FileID, at position: Int64) throws(DiskError) {
        tell(.write)
        written.wrappingAdd(pieces.reduce(0) { $0 + $1.count }, ordering: .relaxed)
        try disk.write(pieces, to: file, at: position)
        tell(.write)
    }
    package func read(
        _ file: FileID, at position: Int64, into buffer: UnsafeMutableRawBufferPointer
    ) throws(DiskError) -> Int {
        tell(.read)
        bytes.wrappingAdd(buffer.count, ordering: .relaxed)
        return try disk.read(file, at: position, into: buffer)
    }
    package func readResident(
        _ file: FileID, at position: Int64, into buffer: UnsafeMutableRawBufferPointer
    ) throws(DiskError) -> Int {
        tell(.read)
        return try disk.readResident(file, at: position, into: buffer)
    }
    package func truncate(_ file: FileID, to size: Int64) throws(DiskError) {
        tell(.truncate)
        try disk.truncate(file, to: size)
    }
    package func reserve(_ file: FileID, upTo size: Int64) -> Bool { disk.reserve(file, upTo: size) }
    package func sync(_ target: SyncTarget) throws(DiskError) {
        tell(.sync)
        try disk.sync(target)
    }
    package func syncAll() throws(DiskError) {
        tell(.sync)
        try disk.syncAll()
    }
    package func discardWriteErrors(of file: FileID?) -> Bool { disk.discardWriteErrors(of: file) }
    package var pageCacheID: String? { disk.pageCacheID }
    package func dropCache(_ file: FileID, in range: Range<Int64>) { disk.dropCache(file, in: range) }
    package func space() throws(DiskError) -> DiskSpace { try disk.space() }
}

extension WatchedDisk where Watched == SimulatedDisk {
    package convenience init() { self.init(SimulatedDisk()) }
}
