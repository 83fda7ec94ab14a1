package import Client
import Messages
package import Vocabulary
import Wire

package struct GroupOperations {
    package typealias Listed = (
        id: String, type: String, state: String, protocolType: String, coordinator: BrokerID
    )
    package typealias Results<Value> = [ExactText: Result<Value, ClientError>]
    package typealias Offsets = [TopicPartition: CommittedOffset]
    package typealias CommitResults = [(place: TopicPartition, error: ErrorCode)]

    private let connection: any AdminConnection
    private let broker: BrokerID?
    private let withinMs: Int64?

    /// - Parameter broker: limits lists and offset queries to this coordinator's groups.
    /// - Parameter withinMs: replaces the request timeout of those.
    package init(_ connection: any AdminConnection, at broker: BrokerID? = nil, withinMs: Int64? = nil) {
        (self.connection, self.broker, self.withinMs) = (connection, broker, withinMs)
    }

    /// - Parameter types: empty for all.
    package func list(types: [String] = []) throws -> [Listed] {
        let request = ListGroupsRequest(typesFilter: types)
        let own: [(broker: BrokerID, response: ListGroupsResponse)]? = try broker.map {
            [($0, try connection.call(each: [(MessageCall(request), .broker($0))], withinMs: withinMs)[0])]
        }
        return try (own ?? connection.callCoordinators(request)).flatMap { broker, response in
            try ClientError.check(response.errorCode)
            return response.groups.map { group -> Listed in
                (
                    group.groupId, group.groupType.isEmpty ? "classic" : group.groupType.lowercased(),
                    group.groupState, group.protocolType, broker
                )
            }
        }.sorted { $0.id.exact < $1.id.exact }
    }

    /// Classic, consumer and streams groups. Others get GROUP_ID_NOT_FOUND.
    package func describe(_ ids: [String], withHistory: Bool = false) throws -> Results<DescribedGroup> {
        var found: Results<DescribedGroup> = [:]
        var others: [String] = []
        let classic = try query(ids) { DescribeGroupsRequest(groups: $0, includeRebalances: withHistory) }
        for group in classic.flatMap(\.groups) {
            let missing = ErrorCode.groupIdNotFound.rawValue
            let code = group.errorCode == 0 && group.groupState == "Dead" ? missing : group.errorCode
            if code == missing { others.append(group.groupId) }
            found[group.groupId] = Self.result(DescribedGroup(group), code, group.errorMessage)
        }
        do {
            let newer = try query(others) {
                ConsumerGroupDescribeRequest(groupIds: $0, includeRebalances: withHistory)
            }
            for group in newer.flatMap(\.groups) where ErrorCode.of(group.errorCode) != .unsupportedVersion {
                found[group.groupId] = Self.result(DescribedGroup(group), group.errorCode, group.errorMessage)
            }
            let rest = newer.flatMap(\.groups).filter {
                [.groupIdNotFound, .unsupportedVersion].contains(ErrorCode.of($0.errorCode))
            }
            // The history comes with the reason why a group is not ready.
            let streams = try query(rest.map(\.groupId)) {
                StreamsGroupDescribeRequest(groupIds: $0, includeRebalances: true)
            }
            for group in streams.flatMap(\.groups)
            where ![.groupIdNotFound, .unsupportedVersion].contains(ErrorCode.of(group.errorCode)) {
                found[group.groupId] = Self.result(
                    DescribedGroup(group, withHistory: withHistory), group.errorCode, group.errorMessage)
            }
        } catch ClientError.unsupported {
            // Such a broker has only the older types.
        }
        return found
    }

    package func describeShareGroups(_ ids: [String]) throws -> Results<DescribedGroup> {
        try query(ids) { ShareGroupDescribeRequest(groupIds: $0) }.flatMap(\.groups).reduce(into: [:]) {
            $0[$1.groupId.exact] = Self.result(DescribedGroup($1), $1.errorCode, $1.errorMessage)
        }
    }

    package func partitions(ofShareGroups ids: [String]) throws -> Results<[QueuePartition]> {
        let responses = try query(ids) { ids in
            DescribeShareGroupOffsetsRequest(
                groups: ids.map { .init(groupId: $0, topics: nil) }, includeCounts: true)
        }
        return responses.flatMap(\.groups).reduce(into: [:]) {
            $0[$1.groupId.exact] = Self.result(QueuePartition.all(in: $1), $1.errorCode, $1.errorMessage)
        }
    }

    /// Whether the broker says that the group starts at its oldest tasks, or where somebody has chosen.
    package func hasSafeStart(shareGroup id: String) throws -> Bool {
        try query([id]) { _ in
            DescribeShareGroupOffsetsRequest(groups: [.init(groupId: id, topics: [])], includeCounts: true)
        }.first?.groups.first?.hasSafeStart == true
    }

    /// Creates the group if necessary.
    /// - Returns: the first refusal, which concerns the whole group or one partition.
    package func setOffsets(ofShareGroup group: String, to offsets: [(TopicPartition, Int64)]) throws
        -> (place: TopicPartition?, code: ErrorCode, message: String?)?
    {
        let request = AdminRequests.alterShareGroupOffsets(of: group, to: offsets)
        let response = try connection.call(request, to: .group(group.exact))
        if response.errorCode != 0 { return (nil, .of(response.errorCode), response.errorMessage) }
        for topic in response.responses {
            guard let part = topic.partitions.first(where: { $0.errorCode != 0 }) else { continue }
            let place = TopicPartition(topic: topic.topicName, partition: part.partitionIndex)
            return (place, .of(part.errorCode), part.errorMessage)
        }
        return nil
    }

    /// - Parameter places: nil for all.
    /// - Parameter isStable: waits until no open transaction commits these offsets (KIP-447).
    /// - Parameter includesCleared: also returns negative offsets. librdkafka takes -2 for the start of the log.
    package func offsets(
        of ids: [String], in places: [TopicPartition]? = nil, isStable: Bool = false,
        includesCleared: Bool = false
    ) throws
        -> Results<Offsets>
    {
        let batches = batches(of: ids)
        let calls = batches.map {
            (OffsetFetchRequest.call(for: $0.ids, in: places, isStable: isStable), $0.route)
        }
        var found: Results<Offsets> = [:]
        for (batch, response) in zip(batches, try connection.call(each: calls, withinMs: withinMs)) {
            for (id, offsets, code) in response.results(
                soleGroup: batch.ids[0], includesCleared: includesCleared)
            {
                found[id] = Self.result(offsets, code)
            }
        }
        return found
    }

    package func committed(_ ids: [String]) throws -> Results<[TopicPartition: Int64]> {
        try offsets(of: ids).mapValues { $0.map { $0.mapValues(\.offset) } }
    }

    package func committed(_ id: String) throws -> [TopicPartition: Int64] {
        try (committed([id])[id] ?? .failure(.malformed("no offsets of group \(id)"))).get()
    }

    /// - Parameter member: nil for a reset, which an active group refuses with NON_EMPTY_GROUP.
    package func commit(
        _ offsets: [TopicPartition: Int64], for group: String, member: (id: String, epoch: Int32)? = nil
    ) throws -> CommitResults {
        try commit([(group, offsets.mapValues { CommittedOffset(offset: $0) })], member: member)[0]
    }

    /// The same for several groups in parallel.
    package func commit(
        _ commits: [(group: String, offsets: Offsets)], member: (id: String, epoch: Int32)? = nil
    ) throws -> [CommitResults] {
        let calls = commits.map { group, offsets in
            let call = OffsetCommitRequest.call(for: group, member: member, offsets) {
                ($0.committedOffset, $0.committedMetadata) = ($1.offset, $1.metadata)
            }
            return (call: call, route: AdminRoute.group(group.exact))
        }
        return try connection.call(each: calls).map { $0.results(isMember: member != nil) }
    }

    package func delete(_ group: String) throws -> ErrorCode {
        let request = DeleteGroupsRequest(groupsNames: [group])
        return .of(try connection.call(request, to: .group(group.exact)).results.first?.errorCode ?? -1)
    }

    /// - Returns: the first refusal.
    package func deleteOffsets(of group: String, in places: [TopicPartition]) throws -> ErrorCode {
        var request: OffsetDeleteRequest = OffsetDeleteRequest(groupId: group)
        request.topics = Dictionary(grouping: places, by: \.topic).sorted { $0.key < $1.key }.map {
            name, places in
            .init(name: name, partitions: places.map { .init(partitionIndex: $0.partition) })
        }
        let response: OffsetDeleteResponse = try connection.call(request, to: .group(group.exact))
        let codes: [Int16] = [response.errorCode] + response.topics.flatMap(\.partitions).map(\.errorCode)
        return .of(codes.first { $0 != 0 } ?? 0)
    }

    /// Groups that may move to different coordinators each need their own request.
    private func batches(of ids: [String]) -> [(ids: [String], route: AdminRoute)] {
        if broker == nil, connection.coordinators != nil { return ids.map { ([$0], .group($0.exact)) } }
        return ids.isEmpty ? [] : [(ids, broker.map(AdminRoute.broker) ?? .any)]
    }

    private func query<Request: RequestMessage>(
        _ ids: [String], _ request: ([String]) -> Request
    ) throws -> [Request.Response] {
        let calls = batches(of: ids).map { (call: MessageCall(request($0.ids)), route: $0.route) }
        return try connection.call(each: calls, withinMs: withinMs)
    }

    private static func result<Value>(_ value: Value, _ code: Int16, _ message: String? = nil) -> Result<
        Value, ClientError
    > {
        code == 0 ? .success(value) : .failure(.broker(.of(code), message))
    }
}
