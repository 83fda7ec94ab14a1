import Client
import ClientRuntime
import Messages
import Vocabulary
import Wire

/// What its coordinator says of a group.
struct DescribedGroup {
    struct Member {
        let id: String
        let instance: String?
        let client: String
        let host: String
        let partitions: [TopicPartition]
    }

    let name: String
    let type: String
    let state: String
    let assignor: String
    let epoch: Int32?
    let members: [Member]
    let rebalances: [(epoch: Int32, time: Int64, cause: String)]

    var topicsRead: Set<ExactText> { Set(members.flatMap { $0.partitions.map(\.topic.exact) }) }
}

extension GroupSession {
    /// - Returns: nil: there is no such group.
    func describe(_ name: String, history: Bool = false) throws -> DescribedGroup? {
        var newer = ConsumerGroupDescribeRequest()
        (newer.groupIds, newer.includeRebalances) = ([name], history)
        // A broker that does not know the newer groups has none.
        if let found = try? ask(newer, about: name, error: { .of($0.groups.first?.errorCode ?? 0) }).groups.first, found.errorCode == 0 {
            return DescribedGroup(
                name: name, type: "consumer", state: found.groupState, assignor: found.assignorName, epoch: found.groupEpoch,
                members: found.members.map { member in
                    DescribedGroup.Member(
                        id: member.memberId, instance: member.instanceId, client: member.clientId, host: member.clientHost,
                        partitions: member.assignment.topicPartitions.flatMap { topic in
                            topic.partitions.map { TopicPartition(topic: topic.topicName, partition: $0) }
                        })
                }, rebalances: found.rebalances.map { ($0.epoch, $0.time, $0.cause) })
        }
        var classic = DescribeGroupsRequest()
        (classic.groups, classic.includeRebalances) = ([name], history)
        guard let found = try ask(classic, about: name, error: { .of($0.groups.first?.errorCode ?? 0) }).groups.first else { return nil }
        if found.errorCode == ErrorCode.groupIdNotFound.rawValue || found.groupState == "Dead" { return nil }
        if found.errorCode != 0 { throw Failure.failed(groupProblem(name, .of(found.errorCode), found.errorMessage)) }
        return DescribedGroup(
            name: name, type: "classic", state: found.groupState, assignor: found.protocolData, epoch: nil,
            members: found.members.map { member in
                DescribedGroup.Member(
                    id: member.memberId, instance: member.groupInstanceId, client: member.clientId, host: member.clientHost,
                    partitions: Self.partitions(member.memberAssignment))
            }, rebalances: found.rebalances.map { ($0.epoch, $0.time, $0.cause) })
    }

    /// What a classic group's leader gave a consumer; other kinds of groups say it in forms of their own.
    private static func partitions(_ assignment: [UInt8]) -> [TopicPartition] {
        let bytes = assignment.span.bytes
        var at = 0
        guard let version = try? readInt16(bytes, &at, "version"), version >= 0,
            let found = try? ConsumerProtocolAssignment(bytes, &at, version: min(version, ConsumerProtocolAssignment.validVersions.upperBound))
        else { return [] }
        return found.assignedPartitions.flatMap { topic in topic.partitions.map { TopicPartition(topic: topic.topic, partition: $0) } }
    }
}
