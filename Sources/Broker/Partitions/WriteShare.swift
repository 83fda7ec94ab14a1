import Journal

/// What one connection has appended to a directory whose `WriteBudget` is full, without waiting for the disk.
///
/// Other writers can keep the budget full. So the connection gets a share each time that the directory's backlog has
/// been written, and a small producer is never held.
package struct WriteShare {
    private var usedBytes: Int = 0
    /// As `BrokerDisk.writtenBytes`.
    private var renewal: Int64 = 0

    package init() {}

    /// - Returns: false if the share is used up.
    package mutating func take(_ byteCount: Int, on disk: BrokerDisk) -> Bool {
        if case let written = disk.writtenBytes, written >= renewal {
            (usedBytes, renewal) = (0, written + Int64(disk.undurableBytes))
        }
        guard usedBytes <= disk.writeBudget.shareBytes else { return false }
        usedBytes += byteCount
        return true
    }
}
