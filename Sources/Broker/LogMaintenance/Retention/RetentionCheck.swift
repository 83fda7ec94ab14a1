package import CommitLog
package import Partitions

/// Asks how much of these logs retention may delete by time, given the tasks that share groups have not finished.
///
/// The response is a `ControlMessage.retentionPermitted` for each partition in which something may be deleted.
package struct RetentionCheck: ShareMessage {
    package let partitions: [(partition: Partition, expiry: LogExpiry)]

    package init(_ partitions: [(partition: Partition, expiry: LogExpiry)]) { self.partitions = partitions }
}
