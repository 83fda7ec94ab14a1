import Client
import Messages
package import Vocabulary
import Wire

/// A member of a classic group, with the range assignor. It gives up all partitions in each rebalance.
package final class ClassicGroupMember: GroupMember {
    package private(set) var identity: (id: String, epoch: Int32) = ("", -1)
    package private(set) var assignment: Set<TopicPartition> = []
    package private(set) var nextHeartbeat: Instant = Instant(nanoseconds: 0)
    package private(set) var awaitsAdoption: Bool = true
    /// On the group's leader, which must rebalance when they change.
    private var partitionCounts: [String: Int] = [:]
    private let subscription: GroupSubscription
    private let connection: any MetadataConnection

    package init(_ subscription: GroupSubscription, _ connection: any MetadataConnection) {
        (self.subscription, self.connection) = (subscription, connection)
    }

    package func heartbeat(isAdopted: Bool) throws -> Bool {
        let code = ErrorCode.of(awaitsAdoption && isAdopted ? try join() : try sendHeartbeat())
        nextHeartbeat = connection.currentTime.adding(
            milliseconds: Int64(min(3000, subscription.sessionTimeoutMs / 3)))
        switch code {
        case .none, .memberIdRequired: break
        case .rebalanceInProgress: (assignment, awaitsAdoption) = ([], true)
        case .unknownMemberId, .illegalGeneration:
            (identity, assignment, awaitsAdoption) = (
                (code == .unknownMemberId ? "" : identity.id, -1), [], true
            )
            return false
        case .inconsistentGroupProtocol:
            throw ClientError.broker(code, "all members of the group must offer the range assignor")
        default: throw ClientError.broker(code, nil)
        }
        return true
    }

    package func leave() throws {
        var (request, member) = (LeaveGroupRequest(), LeaveGroupRequest.MemberIdentity())
        member.memberId = identity.id
        (request.groupId, request.members) = (subscription.group, [member])
        (identity, assignment, awaitsAdoption) = (("", -1), [], true)
        if !member.memberId.isEmpty {
            _ = try connection.call(request, to: subscription.route, versionMin: 3)
        }
    }

    private func sendHeartbeat() throws -> Int16 {
        var request = HeartbeatRequest()
        (request.groupId, request.memberId, request.generationId) = (
            subscription.group, identity.id, identity.epoch
        )
        let code = try connection.call(request, to: subscription.route).errorCode
        let isOutdated =
            try code == 0 && !partitionCounts.isEmpty
            && counts(of: partitionCounts.keys.sorted()) != partitionCounts
        return isOutdated ? ErrorCode.rebalanceInProgress.rawValue : code
    }

    private func join() throws -> Int16 {
        var (request, offer, topics) = (
            JoinGroupRequest(), JoinGroupRequest.JoinGroupRequestProtocol(), ConsumerProtocolSubscription()
        )
        topics.topics = subscription.topics
        (offer.name, offer.metadata) = ("range", [0, 0] + topics.encoded(version: 0))
        (request.groupId, request.memberId, request.protocolType, request.protocols) = (
            subscription.group, identity.id, "consumer", [offer]
        )
        (request.sessionTimeoutMs, request.rebalanceTimeoutMs) = (
            subscription.sessionTimeoutMs, subscription.rebalanceTimeoutMs
        )
        let joined = try connection.call(request, to: subscription.route, versionMin: 4)
        if !joined.memberId.isEmpty { identity.id = joined.memberId }
        guard joined.errorCode == 0 else { return joined.errorCode }

        var sync = SyncGroupRequest()
        (sync.groupId, sync.memberId, sync.generationId) = (
            subscription.group, identity.id, joined.generationId
        )
        (sync.protocolType, sync.protocolName) = (request.protocolType, offer.name)
        sync.assignments = try assign(joined.members)
        let synced = try connection.call(sync, to: subscription.route)
        guard synced.errorCode == 0 else { return synced.errorCode }
        (identity.epoch, assignment, awaitsAdoption) = (
            joined.generationId, Set(DescribedGroup.partitions(in: synced.assignment)), false
        )
        return 0
    }

    /// - Parameter members: empty unless this member leads the group.
    private func assign(_ members: [JoinGroupResponse.JoinGroupResponseMember]) throws -> [SyncGroupRequest
        .SyncGroupRequestAssignment]
    {
        let members = members.sorted {
            ($0.groupInstanceId ?? $0.memberId).exact < ($1.groupInstanceId ?? $1.memberId).exact
        }
        var readers: [String: [Int]] = [:]
        for (index, member) in members.enumerated() where member.metadata.count >= 2 {
            // Later versions only append fields.
            var at = 2
            let topics = (try? ConsumerProtocolSubscription(member.metadata.span.bytes, &at, version: 0))?
                .topics
            for topic in Set(topics ?? []) { readers[topic, default: []].append(index) }
        }
        partitionCounts = readers.isEmpty ? [:] : try counts(of: readers.keys.sorted())
        var shares = members.map { _ in ConsumerProtocolAssignment() }
        for (topic, indexes) in readers.sorted(by: { $0.key < $1.key }) {
            let (size, extra) = partitionCounts[topic, default: 0].quotientAndRemainder(
                dividingBy: indexes.count)
            for (rank, index) in indexes.enumerated() where size > 0 || rank < extra {
                var entry = ConsumerProtocolAssignment.TopicPartition()
                let first = rank * size + min(rank, extra)
                (entry.topic, entry.partitions) = (
                    topic, (first..<first + size + (rank < extra ? 1 : 0)).map { Int32($0) }
                )
                shares[index].assignedPartitions.append(entry)
            }
        }
        return zip(members, shares).map { member, share in
            var entry = SyncGroupRequest.SyncGroupRequestAssignment()
            (entry.memberId, entry.assignment) = (member.memberId, [0, 0] + share.encoded(version: 0))
            return entry
        }
    }

    private func counts(of topics: [String]) throws -> [String: Int] {
        let view = try connection.refresh(topics: topics)
        return topics.reduce(into: [:]) { $0[$1] = view.topics[$1]?.partitions.count ?? 0 }
    }
}
