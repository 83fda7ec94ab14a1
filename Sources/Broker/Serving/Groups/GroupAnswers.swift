import Groups
import HashTreeCollections
import Loops
import Messages
import Metadata
import Vocabulary
import Wire

/// Requests that name several groups, of any shards.
extension DataLoop {
    private static let describedBytesMax = 32 << 20

    /// Who names a group a thousand times gets one answer.
    private static func once<Item>(_ items: [Item], _ name: (Item) -> String) -> [Item] {
        var known: Set<ExactText> = []
        return items.filter { known.insert(name($0).exact).inserted }
    }

    func fetchOffsets(_ message: OffsetFetchRequest, _ request: CoordinatorRequest) {
        let version = request.ticket.apiVersion
        let loading = (version >= 8 ? message.groups.map(\.groupId) : [message.groupId]).first { group in
            if case .failure(.coordinatorLoadInProgress) = shard(.groups, of: group, writes: false) { true } else { false }
        }
        if let loading, awaitLoad(request, for: shardKey(.groups, of: loading)) { return }
        var touched: [Rest] = []
        func find(_ wanted: OffsetFetchRequest.OffsetFetchRequestGroup) -> OffsetFetchResponse.OffsetFetchResponseGroup {
            switch groupShard(of: wanted.groupId, writes: false) {
            case .failure(let error): return GroupErrors.offsets(of: wanted.groupId, error)
            case .success((let shard, let machine)):
                touched.append((shard, wanted.groupId))
                return machine.fetchOffsets(wanted, version: version, requireStable: message.requireStable)
            }
        }
        var answer = OffsetFetchResponse()
        if version >= 8 {
            answer.groups = Self.once(message.groups, \.groupId).map(find)
            return hold(request, answer, touched)
        }
        var wanted = OffsetFetchRequest.OffsetFetchRequestGroup()
        wanted.groupId = message.groupId
        // Version 1 has no null: an empty list asks for nothing there.
        wanted.topics = message.topics.map { topics in
            topics.map { one in
                var topic = OffsetFetchRequest.OffsetFetchRequestTopics()
                (topic.name, topic.partitionIndexes) = (one.name, one.partitionIndexes)
                return topic
            }
        }
        let found = find(wanted)
        if found.errorCode != 0 {
            return answerNow(request, GroupErrors.answer(to: message, ErrorCode(rawValue: found.errorCode) ?? .unknownServerError, version: version))
        }
        answer.topics = found.topics.map { one in
            var topic = OffsetFetchResponse.OffsetFetchResponseTopic()
            topic.name = one.name
            topic.partitions = one.partitions.map { found in
                var part = OffsetFetchResponse.OffsetFetchResponsePartition()
                (part.partitionIndex, part.committedOffset, part.committedLeaderEpoch) = (found.partitionIndex, found.committedOffset, found.committedLeaderEpoch)
                (part.metadata, part.errorCode) = (found.metadata, found.errorCode)
                return part
            }
            return topic
        }
        hold(request, answer, touched)
    }

    func describe(_ message: DescribeGroupsRequest, _ request: CoordinatorRequest) {
        let version = request.ticket.apiVersion
        var touched: [Rest] = []
        var answer = DescribeGroupsResponse()
        var room = Self.describedBytesMax
        answer.groups = Self.once(message.groups, \.self).map { group in
            // Clients ask again for those that had no room.
            if room < 0 { return GroupErrors.described(group, .coordinatorNotAvailable) }
            switch groupShard(of: group, writes: false) {
            case .failure(let error): return GroupErrors.described(group, error)
            case .success((let shard, let machine)):
                touched.append((shard, group))
                var found = machine.describe(group, version: version)
                if message.includeAuthorizedOperations { found.authorizedOperations = AuthorizedOperations.group }
                if message.includeRebalances {
                    found.rebalances = machine.rebalances(of: group).map { rebalance in
                        var one = DescribeGroupsResponse.Rebalance()
                        (one.epoch, one.time, one.cause) = (rebalance.epoch, rebalance.at.milliseconds, rebalance.cause)
                        return one
                    }
                }
                room -= found.size(version: request.ticket.apiVersion)
                return found
            }
        }
        hold(request, answer, touched)
    }

    func describe(_ message: ConsumerGroupDescribeRequest, _ request: CoordinatorRequest) {
        var touched: [Rest] = []
        var answer = ConsumerGroupDescribeResponse()
        var room = Self.describedBytesMax
        answer.groups = Self.once(message.groupIds, \.self).map { group in
            if group.isEmpty { return GroupErrors.describedConsumers(group, .invalidGroupId) }
            if room < 0 { return GroupErrors.describedConsumers(group, .coordinatorNotAvailable) }
            switch groupShard(of: group, writes: false) {
            case .failure(let error): return GroupErrors.describedConsumers(group, error)
            case .success((let shard, let machine)):
                touched.append((shard, group))
                var found = machine.describeConsumers(group)
                if message.includeAuthorizedOperations { found.authorizedOperations = AuthorizedOperations.group }
                if message.includeRebalances {
                    found.rebalances = machine.rebalances(of: group).map { rebalance in
                        var one = ConsumerGroupDescribeResponse.Rebalance()
                        (one.epoch, one.time, one.cause) = (rebalance.epoch, rebalance.at.milliseconds, rebalance.cause)
                        return one
                    }
                }
                room -= found.size(version: request.ticket.apiVersion)
                return found
            }
        }
        hold(request, answer, touched)
    }

    @_optimize(none)
    func delete(_ message: DeleteGroupsRequest, _ request: CoordinatorRequest) {
        var touched: [Rest] = []
        var answer = DeleteGroupsResponse()
        answer.results = Self.once(message.groupsNames, \.self).map { group in
            if group.isEmpty { return GroupErrors.deleted(group, .invalidGroupId) }
            switch groupShard(of: group, writes: true) {
            case .failure(let error): return GroupErrors.deleted(group, error)
            case .success((let shard, let machine)):
                let code = machine.delete(group)
                settle(shard)
                touched.append((shard, group))
                return GroupErrors.deleted(group, code)
            }
        }
        hold(request, answer, touched)
    }

    /// The groups that are coordinated here; clients ask every broker.
    func list(_ message: ListGroupsRequest, _ request: CoordinatorRequest) {
        var answer = ListGroupsResponse()
        let states = Set(message.statesFilter.map { $0.lowercased() })
        let types = Set(message.typesFilter.map { $0.lowercased() })
        let loaded = loadedShards(.groups)
        if !loaded.areAll { answer.errorCode = ErrorCode.coordinatorLoadInProgress.rawValue }
        for shard in loaded.shards {
            answer.groups += shard.groups!.list().filter {
                (states.isEmpty || states.contains($0.groupState.lowercased())) && (types.isEmpty || types.contains($0.groupType.lowercased()))
            }
        }
        answer.groups.sort { $0.groupId.exact < $1.groupId.exact }
        hold(request, answer, loaded.shards.map { ($0, nil) })
    }
}
