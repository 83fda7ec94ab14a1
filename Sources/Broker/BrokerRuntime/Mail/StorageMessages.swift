import Metadata
package import Partitions
package import Ports
package import Vocabulary

/// Tells the control loop what another thread has noticed about a log directory.
package enum DiskEvent: LoopMessage {
    /// A write or fsync failed.
    case diskFailed(BrokerDisk, DiskError)
    /// The journal needs free space soon.
    case journalFills(BrokerDisk)
    case journalFailed(BrokerDisk, DiskError)
}

/// Tells the control loop that a replica needs a check or a repair.
package enum ReplicaFault: LoopMessage {
    /// The records from this offset on could not be parsed.
    case suspected(Partition, from: Offset)
    /// The records of a response could not be read from this segment.
    case segmentUnreadable(any Disk, FileID)
    /// A corrupt batch was found while the whole log was loaded.
    case replicaCorrupt(Partition)
    /// A follower kept committed records that the leader of that epoch lacks.
    case truncationRefused(Partition, LeaderEpoch)
}

/// Wakes the requests that wait on a data loop.
package enum LogProgress: LoopMessage {
    /// The journal is durable up to that write.
    case journalWritten(BrokerDisk, upTo: UInt64)
    /// The control loop has added an entry to the journal, and starts no writes itself.
    case journalAppended(BrokerDisk)
    /// Records became readable, so fetches or acknowledgements may be due.
    case advanced([Partition])
    /// Logs have grown that followers wait for.
    case grew([Partition])
}

/// For a data loop's replica fetcher.
package enum FollowerTask: LoopMessage {
    /// These partitions have other leaders now, or none.
    case follow([Partition])
    /// Another data loop wants to pass on partitions of this leader. The callback receives whether it responds.
    case connect(to: BrokerID, catchesUp: Bool, LoopCallback<Bool>)
    /// Another data loop has stopped replicating the partition.
    case adopt(Partition)
    /// Gets another replica's copy of the batch at this offset. Empty: the replica has none.
    case fetchBatch(Partition, at: Offset, from: BrokerID, LoopCallback<[UInt8]>)
}

/// Tells a data loop that this broker now leads other partitions of the coordinators' topics.
package struct CoordinatorsMoved: LoopMessage {
    package init() {}
}

/// A leader's new ISR, which the control loop sends to the controller.
extension PartitionProposal: LoopMessage {}
