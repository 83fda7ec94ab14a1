import Messages
import Vocabulary

/// A member's side of ShareGroupHeartbeat: finds the coordinator, joins, and follows the assignment (KIP-932).
struct ShareMembership: Sendable {
    private static let retryMs: Int64 = 100

    private(set) var assignment: [SharePartitionID] = []
    /// An error that retrying does not cure.
    private(set) var failure: ClientError?
    /// The last error, until a heartbeat succeeds.
    private(set) var problem: ClientError?
    private(set) var isWaiting: Bool = false
    private(set) var hasLeft: Bool = false
    private let settings: ShareClient.Settings
    private var coordinator: BrokerID?
    private var epoch: Int32 = 0
    private var notBefore: Instant = Instant(nanoseconds: .min)
    private var isLeaving: Bool = false

    init(_ settings: ShareClient.Settings) { self.settings = settings }

    var due: Instant? { isWaiting || hasLeft || failure != nil ? nil : notBefore }

    /// Leaving is tried once. If that fails, the member's session expires.
    mutating func leave(at now: Instant) {
        if isLeaving { return }
        (isLeaving, notBefore) = (true, now)
        hasLeft = coordinator == nil || failure != nil
    }

    mutating func nextCall(at now: Instant) -> (call: any ClientCall, target: Cluster.Target)? {
        guard let due, due <= now else { return nil }
        isWaiting = true
        guard let coordinator else {
            let request = FindCoordinatorRequest(coordinatorKeys: [settings.group])
            return (MessageCall(request, versionMin: 4), .any)
        }
        var request = ShareGroupHeartbeatRequest(groupId: settings.group, memberId: settings.memberID)
        if isLeaving { epoch = -1 }
        request.memberEpoch = epoch
        // A full request is answered with the assignment, so a lost response does no harm.
        request.subscribedTopicNames = isLeaving ? nil : settings.topics
        return (MessageCall(request), .broker(coordinator))
    }

    mutating func received(_ response: FindCoordinatorResponse, at now: Instant) {
        guard let found = response.coordinators.first else {
            return failed(.malformed("FindCoordinator names no coordinator"), at: now)
        }
        if found.errorCode != 0 { return failed(.broker(.of(found.errorCode), found.errorMessage), at: now) }
        (isWaiting, coordinator) = (false, BrokerID(found.nodeId))
    }

    mutating func received(_ response: ShareGroupHeartbeatResponse, at now: Instant) {
        isWaiting = false
        if isLeaving { return hasLeft = epoch == -1 }
        let error = ErrorCode.of(response.errorCode)
        if [.unknownMemberId, .fencedMemberEpoch, .groupIdNotFound].contains(error), epoch != 0 {
            return epoch = 0
        }
        if error != .none { return failed(.broker(error, response.errorMessage), at: now) }
        (epoch, problem) = (response.memberEpoch, nil)
        if let topics = response.assignment?.topicPartitions {
            assignment = topics.flatMap { topic in
                topic.partitions.map { SharePartitionID(topic: topic.topicId, index: $0) }
            }.sorted()
        }
        // Kafka assigns a new group's partitions only in a later heartbeat.
        let intervalMs = min(assignment.isEmpty ? 500 : .max, Int64(response.heartbeatIntervalMs))
        notBefore = now.adding(milliseconds: max(Self.retryMs, intervalMs))
    }

    mutating func failed(_ error: ClientError, at now: Instant) {
        (isWaiting, coordinator, problem) = (false, nil, error)
        notBefore = now.adding(milliseconds: Self.retryMs)
        if isLeaving { return hasLeft = true }
        if !error.isRetriable { failure = error }
    }
}
