import CommitLog
package import Metadata
package import Partitions
package import Ports
package import Vocabulary
package import Wire

/// What loops with connections are told.
package protocol LoopMessage: Sendable {
    /// Syncs that this loop asked for are done, or failed.
    static func synced(_ outcomes: [SyncOutcome]) -> Self
}

/// What a data loop is told.
package enum DataMessage: LoopMessage {
    /// Syncs that this loop asked for are done, or failed.
    case synced([SyncOutcome])
    /// A disk's journal is on the disk up to that write, for which this loop waits.
    case journalWritten(BrokerDisk, upTo: UInt64)
    /// Work that this loop asked for is through.
    case worked(any Work)
    /// Records became readable: fetches or acknowledgements that wait here may be due.
    case advanced([Partition])
    /// Logs have grown for which followers wait here.
    case grew([Partition])
    /// Partitions that this loop is to copy have other leaders now, or none.
    case follow([Partition])
    /// Another loop's answer to a request of this loop's connection: a whole frame.
    case reply(ReplyTicket, [UInt8])
    /// A request about groups or transactions, for the loop that coordinates them.
    case coordinate(CoordinatorRequest)
    /// What that loop says to a question of this loop's own.
    case answered(ReplyTicket, any Message)
    /// Producer ids for transactions; none: the controller gave none.
    case producerIDs(Range<Int64>)
    /// This broker leads other partitions now by which groups or transactions are coordinated.
    case coordinatorsMoved
    /// To be begun in this loop's name: it may need other brokers.
    case work(any Work)
    /// From the loop to itself: connections that have had their share of a turn may go on.
    case shareOut
}

/// What the control loop is told.
package enum ControlMessage: Sendable {
    case synced([SyncOutcome])
    case worked(any Work)
    /// A request whose decision is the controller's.
    case request(ControlRequest)
    /// A write or sync failed under another loop: what comes of that is decided here.
    case diskFailed(BrokerDisk, DiskError)
    /// That data loop needs producer ids.
    case producerIDsWanted(LoopID)
    /// One in which groups or transactions are kept is to be made.
    case topicWanted(String)
    /// A disk's journal needs room soon.
    case journalFills(BrokerDisk)
    /// The broker stops soon: others are to lead what it leads.
    case stopsSoon
    /// A follower got records from that offset on that make no sense.
    case suspected(Partition, from: Offset)
    /// Records of a response could not be read from this segment.
    case segmentUnreadable(any Disk, FileID)
    /// A leader here says who is in sync: the controller is to agree.
    case isrProposed(PartitionProposal)
    /// A follower kept committed records that the leader of that epoch lacks.
    case truncationRefused(Partition, LeaderEpoch)
    case quorum(QuorumNews)
}

/// What the quorum loop is told.
package enum QuorumMessage: LoopMessage {
    case synced([SyncOutcome])
    /// By the control loop, or an operator.
    case request(QuorumRequest)
    /// A Kafka client's request about the quorum itself.
    case kafka(ControlRequest)
}

/// A message with the loop that it is for. Travels through that loop's mailbox.
package enum Mail: Sendable {
    case data(DataMessage, to: LoopID)
    case control(ControlMessage)
    case quorum(QuorumMessage)

    /// Syncs are done, or failed: for the loop that asked for them.
    package init(synced outcomes: [SyncOutcome], to loop: LoopID) {
        switch loop {
        case .control: self = .control(.synced(outcomes))
        case .quorum: self = .quorum(.synced(outcomes))
        default: self = .data(.synced(outcomes), to: loop)
        }
    }

    /// Work is through: for the loop that asked for it.
    package init(worked work: any Work, to loop: LoopID) {
        invariant(loop != .quorum, "the quorum loop must not submit background work")
        self = loop == .control ? .control(.worked(work)) : .data(.worked(work), to: loop)
    }
}
