import Ports

/// What a fault or a count is about.
package enum DiskOperation: Hashable, Sendable, CaseIterable {
    case write, sync, read, open, rename, remove, list, truncate
}

/// Faults that wait for their operation.
struct DiskFaults {
    struct Planned {
        let error: DiskError.Reason
        /// So many operations of the kind pass first.
        var after: Int
        /// So many fail.
        var times: Int
        /// Only operations on such paths count.
        var suffix = ""
    }
    var planned: [DiskOperation: Planned] = [:]
    /// The next write lands so many bytes, then throws.
    var shortWrite: Int?
    /// So many operations still pass; then none does until the machine has been started again.
    var operationsLeft: Int?
    var hasStopped = false
    /// After a failed write-back, as on a real log directory, no fsync of this process succeeds.
    var hasFailedWriteBack = false
    /// Bytes that can still be written before the disk is full.
    var spaceLeft: Int64?
    var firedCount: Int = 0

    mutating func take(_ operation: DiskOperation, _ path: String) -> DiskError.Reason? {
        guard var fault = planned[operation], path.hasSuffix(fault.suffix) else { return nil }
        if fault.after > 0 {
            fault.after -= 1
            planned[operation] = fault
            return nil
        }
        fault.times -= 1
        firedCount += 1
        planned[operation] = fault.times > 0 ? fault : nil
        return fault.error
    }
}
