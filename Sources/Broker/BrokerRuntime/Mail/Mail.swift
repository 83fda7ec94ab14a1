import CommitLog
package import Coordination
package import Metadata
package import Partitions
package import Ports
package import Vocabulary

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
    /// The control loop has added an entry to the disk's journal, and starts no writes itself.
    case journalAppended(BrokerDisk)
    /// Work that this loop asked for is through.
    case worked(any Work)
    /// Records became readable: fetches or acknowledgements that wait here may be due.
    case advanced([Partition])
    /// Logs have grown for which followers wait here.
    case grew([Partition])
    /// Partitions that this loop is to copy have other leaders now, or none.
    case follow([Partition])
    /// A request for a coordinator shard of this loop, or an internal request.
    case request(RoutedRequest)
    /// Another loop's response to a request from one of this loop's connections.
    case response(EncodedResponse, for: RequestContext)
    /// Runs a `LoopCallback`.
    case callback(@Sendable () -> Void)
    /// Producer ids for transactions; none: the controller gave none.
    case producerIDs(Range<Int64>)
    /// This broker leads other partitions now by which groups or transactions are coordinated.
    case coordinatorsMoved
    /// The scrubber needs another replica's copy of the batch at this offset. Empty: the replica has none.
    case fetchBatch(Partition, at: Offset, from: BrokerID, LoopCallback<[UInt8]>)
    /// From the loop to itself: connections that have had their share of a turn may go on.
    case shareOut
    /// For the loop that has a share group's partitions.
    case share(any ShareMessage)
    /// For the first loop, which keeps the broker's copy of the schema registry current.
    case schemas(any SchemaMessage)
    /// For a restore point. The callback receives the number of transaction shards that have no commit in progress.
    case holdCommits(LoopCallback<Int>)
    /// The callback receives whether every commit since `holdCommits` was held back.
    case releaseCommits(LoopCallback<Bool>)
}

/// The messages are defined in `ShareAPIs`, which is above this module.
package protocol ShareMessage: Sendable {}

/// Defined in `SchemaAPIs`.
package protocol SchemaMessage: Sendable {}

/// What the control loop is told.
package enum ControlMessage: Sendable {
    case synced([SyncOutcome])
    case worked(any Work)
    /// A request whose handler is on the control loop.
    case request(RoutedRequest)
    /// Runs a `LoopCallback`.
    case callback(@Sendable () -> Void)
    /// A write or sync failed under another loop: what comes of that is decided here.
    case diskFailed(BrokerDisk, DiskError)
    /// That data loop needs producer ids.
    case producerIDsWanted(LoopID)
    /// An idempotent producer needs an id. Nil: the controller is unavailable.
    case nextProducerID(LoopCallback<Int64?>)
    /// Creates topics with the default settings. The callback receives the errors by topic name.
    case createTopics([String], LoopCallback<[ExactText: ErrorCode]>)
    /// A command of the broker's own, for the controller.
    case command(MetadataCommand, LoopCallback<MetadataOutcome>)
    /// A coordinator found a corrupt batch while it loaded this partition.
    case replicaCorrupt(Partition)
    /// A disk's journal needs room soon.
    case journalFills(BrokerDisk)
    case journalFailed(BrokerDisk, DiskError)
    case tailFull(UnwrittenTails.Entry)
    case tailBudgetLow
    /// The broker stops soon: others are to lead what it leads.
    case stopsSoon
    /// A follower got records from that offset on that make no sense.
    case suspected(Partition, from: Offset)
    /// The response to a `RetentionCheck`: `retention.ms` may delete the records before this offset.
    case retentionPermitted(Partition, Offset)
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
    case kafka(RoutedRequest)
    /// Passes the znodes to the HTTP API. Copying them takes constant time, and it reads them on its own thread.
    case znodes(@Sendable (Coordination) -> Void)
    /// The same for another loop, with the zxid.
    case copyZnodes(LoopCallback<(Coordination, Int64)>)
    /// The callback receives an image with everything that was committed before, or nil without a quorum.
    case readImage(LoopCallback<ClusterImage?>)
    /// For a restore. The callback receives why the step failed, or nil.
    case importZnodes(ImportStep, LoopCallback<String?>)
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
