import BrokerRuntime
package import CommitLog
package import Partitions
package import Vocabulary

/// Asks how much of these logs retention may delete by time, given the tasks that share groups have not finished.
///
/// The response is a `RetentionPermit` for each partition in which something may be deleted.
package struct RetentionCheck: LoopMessage {
    package let partitions: [(partition: Partition, expiry: LogExpiry)]

    package init(_ partitions: [(partition: Partition, expiry: LogExpiry)]) { self.partitions = partitions }
}

/// `retention.ms` may delete the records before `end`.
package struct RetentionPermit: LoopMessage {
    let partition: Partition
    let end: Offset

    package init(_ partition: Partition, _ end: Offset) { (self.partition, self.end) = (partition, end) }
}
