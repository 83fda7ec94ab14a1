import Admin
import Client
import Messages
import Vocabulary
import Wire

/// A member of a classic group. It gives up all partitions in each rebalance.
final class ClassicMembership: GroupMembership {
    private enum State {
        case mustJoin, joining
        /// A leader assigns once it has metadata that is newer than `viewAge`.
        case joined(generation: Int32, RangeAssignor, viewAge: Int?)
        case stable(Set<TopicPartition>)
    }

    private typealias Finish = (HeartbeatOutcome, Instant) -> Void

    private static let metadataPollMs: Int64 = 20

    private(set) var identity: (id: String, epoch: Int32) = ("", -1)
    private let group: ConsumerSettings.Group
    private let topics: [String]
    private let channel: CoordinatorChannel
    private var state: State = .mustJoin
    private var due: Instant = .distantPast
    /// On the group's leader, which must rebalance when they change.
    private var partitionCounts: [String: Int] = [:]

    init(_ group: ConsumerSettings.Group, topics: [String], _ channel: CoordinatorChannel) {
        (self.group, self.topics, self.channel) = (group, topics, channel)
    }

    var isJoining: Bool { if case .joining = state { true } else { false } }

    func nextHeartbeat(isAdopted: Bool) -> Instant {
        if case .mustJoin = state, isAdopted { .distantPast } else { due }
    }

    func assignment(ofTopics ids: [String: TopicID]) -> Set<TopicPartition> {
        if case .stable(let places) = state { places.filter { ids[$0.topic] != nil } } else { [] }
    }

    func heartbeat(
        isAdopted: Bool, _ cluster: inout Cluster, at now: Instant,
        then finish: @escaping (HeartbeatOutcome, Instant) -> Void
    ) {
        let view = cluster.view
        switch state {
        case .mustJoin where isAdopted: join(then: finish)
        case .joined(let generation, let assignor, let age):
            guard assignor.topics.allSatisfy({ cluster.viewAge > age ?? .max && view.topics[$0] != nil })
            else {
                cluster.follow(assignor.topics)
                cluster.refresh()
                state = .joined(generation: generation, assignor, viewAge: age ?? cluster.viewAge)
                return due = now.adding(milliseconds: Self.metadataPollMs)
            }
            partitionCounts = assignor.topics.reduce(into: [:]) { $0[$1] = view.partitions(of: $1).count }
            sync(generation, assignor.assign(partitionCounts), then: finish)
        default:
            if partitionCounts.contains(where: { view.topics[$0]?.partitions.count != $1 }) {
                state = .mustJoin
            }
            let request = HeartbeatRequest(
                groupId: group.name, generationId: identity.epoch, memberId: identity.id)
            send(MessageCall(request), then: finish) { [unowned self] response, now in
                due = now.adding(milliseconds: Int64(min(3000, group.sessionTimeoutMs / 3)))
                return outcome(of: response.errorCode) ?? .confirmed
            }
        }
    }

    func leave(retriesUntil: Instant) {
        var request = LeaveGroupRequest()
        let member = LeaveGroupRequest.MemberIdentity(memberId: identity.id)
        (request.groupId, request.members, identity, state) = (group.name, [member], ("", -1), .mustJoin)
        if member.memberId.isEmpty { return }
        channel.send(MessageCall(request, versionMin: 3), to: group.key, retriesUntil: retriesUntil) { _, _ in
        } then: { _, _ in
        }
    }

    private func join(then finish: @escaping Finish) {
        let subscription = ConsumerProtocolSubscription(topics: topics)
        let offer = JoinGroupRequest.JoinGroupRequestProtocol(
            name: RangeAssignor.name, metadata: [0, 0] + subscription.encoded(version: 0))
        let request = JoinGroupRequest(
            groupId: group.name, sessionTimeoutMs: group.sessionTimeoutMs,
            rebalanceTimeoutMs: group.processingTimeoutMs, memberId: identity.id, protocolType: "consumer",
            protocols: [offer])
        (state, due) = (.joining, .distantPast)
        send(MessageCall(request, versionMin: 4), then: finish) { [unowned self] joined, _ in
            if !joined.memberId.isEmpty { identity.id = joined.memberId }
            if joined.errorCode == 0 {
                state = .joined(generation: joined.generationId, RangeAssignor(joined.members), viewAge: nil)
            }
            return outcome(of: joined.errorCode) ?? .pending
        }
    }

    private func sync(
        _ generation: Int32, _ assignments: [SyncGroupRequest.SyncGroupRequestAssignment],
        then finish: @escaping Finish
    ) {
        let request = SyncGroupRequest(
            groupId: group.name, generationId: generation, memberId: identity.id, protocolType: "consumer",
            protocolName: RangeAssignor.name, assignments: assignments)
        state = .joining
        send(MessageCall(request), then: finish) { [unowned self] synced, _ in
            guard synced.errorCode == 0 else { return outcome(of: synced.errorCode) ?? .pending }
            (identity.epoch, state) = (
                generation, .stable(Set(DescribedGroup.partitions(in: synced.assignment)))
            )
            return .confirmed
        }
    }

    private func send<Request>(
        _ call: MessageCall<Request>, then finish: @escaping Finish,
        accept: @escaping (Request.Response, Instant) -> HeartbeatOutcome
    ) {
        let end: Finish = { [unowned self] in
            if isJoining { state = .mustJoin }
            finish($0, $1)
        }
        channel.send(call, to: group.key) {
            end(.failed($0), $1)
        } then: {
            end(accept($0, $1), $1)
        }
    }

    /// Nil if the member is still in the group.
    private func outcome(of rawCode: Int16) -> HeartbeatOutcome? {
        let code = ErrorCode.of(rawCode)
        switch code {
        case .none, .memberIdRequired: return nil
        case .rebalanceInProgress:
            state = .mustJoin
            return nil
        case .unknownMemberId, .illegalGeneration:
            (identity, state) = ((code == .unknownMemberId ? "" : identity.id, -1), .mustJoin)
            return .removed
        case .inconsistentGroupProtocol:
            return .failed(.broker(code, "all members of the group must offer the range assignor"))
        default: return .failed(.broker(code, nil))
        }
    }
}
