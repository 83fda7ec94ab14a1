package import Client
import Messages
package import Vocabulary
import Wire

package struct GroupOperations {
    package typealias Listed = (
        id: String, type: String, state: String, protocolType: String, coordinator: BrokerID
    )
    package typealias Results<Value> = [ExactText: Result<Value, ClientError>]

    private let connection: any AdminConnection

    package init(_ connection: any AdminConnection) { self.connection = connection }

    package func list() throws -> [Listed] {
        try connection.callAll(ListGroupsRequest()).flatMap { broker, response in
            try ClientError.check(response.errorCode)
            return response.groups.map { group -> Listed in
                (
                    group.groupId, group.groupType.isEmpty ? "classic" : group.groupType.lowercased(),
                    group.groupState, group.protocolType, broker
                )
            }
        }.sorted { $0.id.exact < $1.id.exact }
    }

    /// Classic and KIP-848 groups. Others get GROUP_ID_NOT_FOUND.
    package func describe(_ ids: [String], withHistory: Bool = false) throws -> Results<DescribedGroup> {
        try collect(ids) { ids, route, found in
            var (classic, newer) = (DescribeGroupsRequest(), ConsumerGroupDescribeRequest())
            (classic.groups, classic.includeRebalances, newer.includeRebalances) = (
                ids, withHistory, withHistory
            )
            for group in try connection.call(classic, to: route).groups {
                let missing = ErrorCode.groupIdNotFound.rawValue
                let code = group.errorCode == 0 && group.groupState == "Dead" ? missing : group.errorCode
                if code == missing { newer.groupIds.append(group.groupId) }
                found[group.groupId] = Self.result(DescribedGroup(group), code, group.errorMessage)
            }
            do {
                for group in newer.groupIds.isEmpty ? [] : try connection.call(newer, to: route).groups
                where ErrorCode.of(group.errorCode) != .unsupportedVersion {
                    found[group.groupId] = Self.result(
                        DescribedGroup(group), group.errorCode, group.errorMessage)
                }
            } catch ClientError.unsupported {
                // Such a broker has only classic groups.
            }
        }
    }

    package func describeShareGroups(_ ids: [String]) throws -> Results<DescribedGroup> {
        try collect(ids) { ids, route, found in
            var request = ShareGroupDescribeRequest()
            request.groupIds = ids
            for group in try connection.call(request, to: route).groups {
                found[group.groupId] = Self.result(DescribedGroup(group), group.errorCode, group.errorMessage)
            }
        }
    }

    /// - Parameter stable: returns only these partitions, once no open transaction commits their offsets (KIP-447).
    package func committed(_ ids: [String], stable: [TopicPartition]? = nil) throws -> Results<
        [TopicPartition: Int64]
    > {
        try collect(ids) { ids, route, found in
            var request = OffsetFetchRequest()
            request.requireStable = stable != nil
            request.groups = ids.map { id in
                var group = OffsetFetchRequest.OffsetFetchRequestGroup()
                group.groupId = id
                group.topics = stable?.byTopic.map { name, places in
                    var topic = OffsetFetchRequest.OffsetFetchRequestTopics()
                    (topic.name, topic.partitionIndexes) = (name, places.map(\.partition))
                    return topic
                }
                return group
            }
            for group in try connection.call(request, to: route, versionMin: 8, versionMax: 9).groups {
                var (offsets, code) = ([TopicPartition: Int64](), group.errorCode)
                for topic in group.topics {
                    for part in topic.partitions {
                        if code == 0 { code = part.errorCode }
                        if part.committedOffset >= 0 {
                            offsets[TopicPartition(topic: topic.name, partition: part.partitionIndex)] =
                                part.committedOffset
                        }
                    }
                }
                found[group.groupId] = Self.result(offsets, code)
            }
        }
    }

    package func committed(_ id: String, stable: [TopicPartition]? = nil) throws -> [TopicPartition: Int64] {
        try (committed([id], stable: stable)[id] ?? .failure(.malformed("no offsets of group \(id)"))).get()
    }

    /// - Parameters:
    ///   - member: nil for a reset, which an active group refuses with NON_EMPTY_GROUP.
    ///   - topicIDs: keep the offsets from applying to a re-created topic.
    package func commit(
        _ offsets: [TopicPartition: Int64], for group: String, member: (id: String, epoch: Int32)? = nil,
        topicIDs: [String: TopicID] = [:]
    ) throws -> [(place: TopicPartition, error: ErrorCode)] {
        var request = OffsetCommitRequest()
        request.groupId = group
        if let member { (request.memberId, request.generationIdOrMemberEpoch) = member }
        request.topics = offsets.keys.byTopic.map { name, places in
            var topic = OffsetCommitRequest.OffsetCommitRequestTopic()
            (topic.name, topic.topicId) = (name, topicIDs[name] ?? .zero)
            topic.partitions = places.map { place in
                var part = OffsetCommitRequest.OffsetCommitRequestPartition()
                (part.partitionIndex, part.committedOffset) = (place.partition, offsets[place]!)
                return part
            }
            return topic
        }
        let usesIDs = request.topics.allSatisfy { $0.topicId != .zero }
        return try connection.call(request, to: .group(group.exact), versionMax: usesIDs ? 10 : 9).topics
            .flatMap { topic in
                let name = topic.name.isEmpty ? topicIDs.first { $1 == topic.topicId }?.key ?? "" : topic.name
                return topic.partitions.map { part in
                    let code = ErrorCode.of(part.errorCode)
                    let isActive = member == nil && [.unknownMemberId, .illegalGeneration].contains(code)
                    return (
                        TopicPartition(topic: name, partition: part.partitionIndex),
                        isActive ? .nonEmptyGroup : code
                    )
                }
            }
    }

    package func delete(_ group: String) throws -> ErrorCode {
        var request = DeleteGroupsRequest()
        request.groupsNames = [group]
        return .of(try connection.call(request, to: .group(group.exact)).results.first?.errorCode ?? -1)
    }

    /// A broker that forwards takes all groups in one request.
    private func collect<Value>(
        _ ids: [String], _ body: ([String], AdminRoute, inout Results<Value>) throws -> Void
    ) throws -> Results<Value> {
        var found: Results<Value> = [:]
        for batch in connection.coordinators == nil ? [ids] : ids.map({ [$0] }) where !batch.isEmpty {
            try body(batch, .group(batch[0].exact), &found)
        }
        return found
    }

    private static func result<Value>(_ value: Value, _ code: Int16, _ message: String? = nil) -> Result<
        Value, ClientError
    > {
        code == 0 ? .success(value) : .failure(.broker(.of(code), message))
    }
}
