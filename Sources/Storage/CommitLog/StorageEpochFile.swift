import Ports
import Vocabulary

/// `storage-epoch`: the broker epoch under which a log directory was last in use.
struct StorageEpochFile {
    static let fileName = "storage-epoch"

    let epoch: Int64
    /// A second copy of `meta.properties`.
    let identity: DirectoryIdentity
    /// This file's own `Disk.fileIdentity` when it was written.
    private let fileIdentity: UInt64?

    /// - Returns: nil if the file is missing or corrupt.
    static func read(from disk: any Disk) throws(DiskError) -> StorageEpochFile? {
        guard let bytes = try disk.readWhole(fileName) else { return nil }
        return ChecksummedFile.decode(bytes) { input in
            StorageEpochFile(
                epoch: try input.zigzag64(),
                identity: DirectoryIdentity(
                    clusterID: try input.string(), nodeID: try input.broker(), directoryID: try input.uuid()),
                fileIdentity: try input.optional { input throws(FieldError) in try input.integer(UInt64.self)
                })
        }
    }

    static func write(epoch: Int64, identity: DirectoryIdentity, to disk: any Disk) throws(DiskError) {
        let temporary = fileName + ".tmp"
        // The file must exist before its identity can be written into it.
        let file = try disk.writeWhole(temporary, [])
        defer { disk.close(file) }
        let bytes = ChecksummedFile.encode { output in
            output.put(zigzag: epoch)
            output.put(identity.clusterID)
            output.put(identity.nodeID)
            output.put(identity.directoryID)
            output.put(disk.fileIdentity(temporary)) { $0.put($1) }
        }
        try disk.writeBytes(bytes, to: file, at: 0)
        try disk.sync(.file(file))
        try disk.rename(temporary, to: fileName)
        try disk.sync(.directory(""))
    }

    func isCopy(on disk: any Disk) -> Bool {
        guard let fileIdentity, let current = disk.fileIdentity(Self.fileName) else { return false }
        return current != fileIdentity
    }
}
