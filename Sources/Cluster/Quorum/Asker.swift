import Peers
import Vocabulary

/// Who waits for an answer of the leader's: one case for each part that asks.
enum Asker {
    /// A request of a ZooKeeper client here: its connection, and its place in the row of that client's requests.
    case client(connection: UInt64, request: UInt64)
    /// A command of this broker's control loop, with its size where a client wanted it.
    case control(id: UInt64, bytes: Int)
    /// A Kafka client of this broker, about the quorum itself.
    case kafka((QuorumReply) -> Void)
    /// An operator's wish, by this broker's HTTP.
    case admin(id: UInt64)
    /// Another loop of this broker.
    case callback((PeerAnswer.Outcome) -> Void)
    /// This broker itself, about its own place in the cluster.
    case membership(Membership.Step)
    /// Another broker, which asked us since we lead: on which connection, and what it calls the question.
    case peer(connection: UInt64, id: UInt64)
    /// The leader itself, which waits for nothing: an expiry, the znode of the controller.
    case nobody

    var isNobody: Bool { if case .nobody = self { true } else { false } }
}
