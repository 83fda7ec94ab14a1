import Ports

extension SimulatedDisk.State {
    /// Counts the operation, and throws when a fault waits for it.
    mutating func begin(_ operation: DiskOperation, _ path: String) throws(DiskError) {
        counts[operation, default: 0] += 1
        if let left = faults.operationsLeft {
            faults.hasStopped = left == 0
            faults.operationsLeft = max(0, left - 1)
            if left == 0 { throw DiskError(.offline, "\(operation)", path) }
        }
        if let reason = faults.take(operation) { throw DiskError(reason, "\(operation)", path) }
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
