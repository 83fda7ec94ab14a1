package import Metadata
package import Vocabulary

/// What the control loop wants of the quorum.
package enum QuorumRequest: LoopMessage {
    /// A command for the controller, wherever it is; ends as `QuorumNews.commandEnded`.
    case command(id: UInt64, MetadataCommand)
    /// The broker comes up: a session, the ephemeral znode, and the registration; ends as `QuorumNews.joined`.
    case join(NewBroker)
    /// The broker stops in order: its session is closed, so that nobody waits for it to expire.
    case leave
    /// Operators' wishes that no Kafka API has.
    case admin(id: UInt64, QuorumAdmin)
    /// The log directory that holds the metadata log failed under another loop: in a partition's file, mostly.
    case diskFailed(String)
}

package enum QuorumAdmin: Sendable, Equatable {
    case transferLeadership(to: BrokerID?)
    case snapshot
    case enrollment(EnrollmentCommand)
    /// Gives up these directories of a stopped broker.
    case discardDirectories(BrokerID, epoch: Int64, [UUID128])
}

/// What the quorum tells the control loop, in the order in which it came to pass.
package enum QuorumNews: LoopMessage {
    /// Facts became true: the image with them, and which they are.
    case committed(ClusterImage, [MetadataRecord], Offset)
    /// A snapshot took the place of all that was known.
    case replaced(ClusterImage)
    case commandEnded(id: UInt64, MetadataOutcome)
    case joined(epoch: Int64, ClusterImage)
    /// The broker must not run under this id here.
    case joinRefused(MetadataError)
    /// Who leads, and so is the controller; -1: nobody is known to.
    case leader(BrokerID)
    case adminEnded(id: UInt64, AdminDesk.Outcome)
    /// This replica takes no part any more.
    case failed(String)
    /// The broker must stop, for another reason than its disk. The text names the cause and the remedy.
    case mustStop(String)
}

extension QuorumNews {
    /// The sentence for commands that nobody can take just now.
    package static let noLeader = MetadataError(.notController, "The quorum leader is unreachable. Check that a majority of the voters is running, and retry.")
}
