import Client
import Vocabulary

enum HeartbeatOutcome {
    /// The coordinator has restarted the member's session.
    case confirmed
    /// A step of joining.
    case pending
    /// Others may have its partitions. It joins again.
    case removed
    case failed(ClientError)
}

/// A member's side of one group protocol.
protocol GroupMembership: AnyObject {
    /// For commits. The epoch is not positive outside the group.
    var identity: (id: String, epoch: Int32) { get }
    /// The coordinator may hold the request in progress for minutes.
    var isJoining: Bool { get }

    /// - Parameter isAdopted: the partitions that are no longer assigned have been committed and given up.
    func nextHeartbeat(isAdopted: Bool) -> Instant
    func assignment(ofTopics ids: [String: TopicID]) -> Set<TopicPartition>
    func heartbeat(
        isAdopted: Bool, _ cluster: inout Cluster, at now: Instant,
        then: @escaping (HeartbeatOutcome, Instant) -> Void)
    /// Spares the others the session timeout. The next heartbeat joins again.
    func leave(retriesUntil: Instant)
}
