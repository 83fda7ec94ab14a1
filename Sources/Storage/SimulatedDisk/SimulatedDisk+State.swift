import Ports

extension SimulatedDisk.State {
    /// Counts the operation, and throws when a fault waits for it.
    mutating func begin(_ operation: DiskOperation, _ path: String) throws(DiskError) {
        if operation != .read { LoopGuard.willBlock("\(operation) \(path)") }
        counts[operation, default: 0] += 1
        if let left = faults.operationsLeft {
            faults.hasStopped = left == 0
            faults.operationsLeft = max(0, left - 1)
            if left == 0 { throw DiskError(.offline, "\(operation)", path) }
        }
        if operation == .sync, faults.hasFailedWriteBack { throw DiskError(.offline, "sync", path) }
        if let reason = faults.take(operation, path) { throw DiskError(reason, "\(operation)", path) }
    }

    /// The same for an fsync of these files, which fails their write-back if it fails itself.
    mutating func beginWriteBack(of inodes: [Int], _ path: String) throws(DiskError) {
        do { try begin(.sync, path) } catch {
            guard error.reason != .offline, error.reason != .tooManyOpenFiles else { throw error }
            faults.hasFailedWriteBack = true
            for inode in inodes { files[inode]?.failWriteBack() }
            throw error
        }
    }

    /// On XFS, a new name needs a free block.
    func requireSpace(_ operation: String, _ path: String) throws(DiskError) {
        if used >= total { throw DiskError(.noSpace, operation, path) }
    }

    func inode(_ file: FileID, _ operation: String) throws(DiskError) -> Int {
        guard let open = open[file.value] else {
            throw DiskError(.notFound, operation, "#\(file.value)", detail: "unknown file id")
        }
        return open.inode
    }

    mutating func read(
        _ file: FileID, at position: Int64, into buffer: UnsafeMutableRawBufferPointer
    ) throws(DiskError) -> Int {
        let inode = try inode(file, "read")
        try begin(.read, open[file.value]!.path)
        if files[inode]!.isUnreadable { throw DiskError(.io(5), "read", open[file.value]!.path) }
        return files[inode]!.bytes.withUnsafeBytes { bytes in
            let count = max(0, min(buffer.count, bytes.count - Int(position)))
            if count > 0 {
                buffer.baseAddress!.copyMemory(
                    from: bytes.baseAddress!.advanced(by: Int(position)), byteCount: count)
            }
            return count
        }
    }
}
