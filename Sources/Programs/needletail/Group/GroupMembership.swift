import Client
import ClientRuntime
import Glibc
import Messages
import Vocabulary

/// This process as a member of a group whose partitions the broker shares out (KIP-848).
final class GroupMembership {
    let group: String
    private let topic: String
    private let groups: GroupSession
    private let id = "needletail-\(getpid())-\(now().nanoseconds)"
    private var epoch: Int32 = 0
    /// By topic id, which changes when the topic is re-created.
    private var assignment: [TopicID: Set<Int32>] = [:]
    private var nextHeartbeat = Instant(nanoseconds: 0)
    private var hasNews = false

    init(_ group: String, topic: String, _ connection: ConnectionOptions) throws {
        (self.group, self.topic) = (group, topic)
        groups = try GroupSession(connection, clientID: "needletail-consume")
    }

    /// From now on, an unavailable coordinator makes a method throw a retriable `ClientError` instead of ending the command.
    func reportOutages(afterMs timeoutMs: Int64) { groups.session.outageTimeoutMs = timeoutMs }

    func pause() throws { try groups.session.pause() }

    func partitions(of topicID: TopicID) -> Set<Int32> { assignment[topicID] ?? [] }

    /// Sends a heartbeat if one is due. Partitions that it revokes must not be read any further.
    func heartbeat() throws {
        guard now() >= nextHeartbeat || hasNews else { return }
        // All of it each time: an answer may be lost on the way, and who says all is told all.
        var request = ConsumerGroupHeartbeatRequest()
        (request.groupId, request.memberId, request.memberEpoch) = (group, id, epoch)
        (request.rebalanceTimeoutMs, request.subscribedTopicNames, request.topicPartitions) = (60_000, [topic], epoch == 0 ? [] : owned)
        let answer = try groups.ask(request, about: group) { .of($0.errorCode) }
        hasNews = false
        switch ErrorCode.of(answer.errorCode) {
        case .none: break
        case let error where [.fencedMemberEpoch, .unknownMemberId].contains(error) || error == .groupIdNotFound && epoch != 0:
            // Others have our partitions by now, or the group was deleted after this member expired.
            (epoch, assignment, hasNews) = (0, [:], true)
            return
        case let error where error.isRetriable && groups.session.outageTimeoutMs != nil: throw ClientError.broker(error, answer.errorMessage)
        case .unsupportedVersion: throw Failure.failed("the broker does not support the consumer group protocol (KIP-848); --group requires Needletail or Kafka 4.0 or later")
        case let error: throw Failure.failed(groupProblem(group, error, answer.errorMessage))
        }
        epoch = answer.memberEpoch
        nextHeartbeat = now().adding(milliseconds: Int64(max(100, answer.heartbeatIntervalMs)))
        guard let topics = answer.assignment?.topicPartitions else { return }
        let given = Dictionary(topics.map { ($0.topicId, Set($0.partitions)) }) { $0.union($1) }
        hasNews = given != assignment
        assignment = given
    }

    private var owned: [ConsumerGroupHeartbeatRequest.TopicPartitions] {
        assignment.map { topicID, partitions in
            var one = ConsumerGroupHeartbeatRequest.TopicPartitions()
            (one.topicId, one.partitions) = (topicID, partitions.sorted())
            return one
        }
    }

    /// Where others, or we, have left off.
    func committed() throws -> [Int32: Int64] {
        Dictionary(uniqueKeysWithValues: try groups.committed(group).filter { $0.key.topic == topic }.map { ($0.key.partition, $0.value) })
    }

    /// - Returns: false when we are not a member with these partitions any more: others will read on from the last commit.
    func commit(_ offsets: [Int32: Int64], topicID: TopicID) throws -> Bool {
        if offsets.isEmpty { return true }
        let wanted = Dictionary(uniqueKeysWithValues: offsets.map { (TopicPartition(topic: topic, partition: $0.key), $0.value) })
        let errors = try groups.commit(wanted, for: group, member: (id, epoch), topicID: topicID).map(\.1)
        if let denial = errors.first(where: \.isAuthorizationFailure) { throw Failure.failed(groupProblem(group, denial, nil)) }
        return errors.allSatisfy { $0 == .none }
    }

    /// Others need not wait for our session's end.
    func leave() {
        guard epoch > 0 else { return }
        var request = ConsumerGroupHeartbeatRequest()
        (request.groupId, request.memberId, request.memberEpoch) = (group, id, -1)
        _ = try? groups.ask(request, about: group) { .of($0.errorCode) }
    }
}
