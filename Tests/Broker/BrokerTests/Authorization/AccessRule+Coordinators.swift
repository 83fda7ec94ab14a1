import Messages
import Vocabulary

@testable import BrokerRuntime

extension AccessRule {
    /// Groups and transactions.
    static var coordinators: [AccessRule] {
        var rules: [AccessRule] = []
        rules.append(
            .whole([.group(.describe)], versions: 0...3, FindCoordinatorRequest()) { request, _ in
                request.key = "a"
            })
        rules.append(
            .whole([.transaction(.describe)], versions: 1...3, FindCoordinatorRequest()) { request, _ in
                (request.key, request.keyType) = ("a", 1)
            })
        rules.append(
            .each([.group(.describe)], versions: 4...99, FindCoordinatorRequest()) { request, call in
                request.coordinatorKeys = call.names
            } results: { response, _ in
                response.coordinators.map { ($0.key, $0.errorCode) }
            })
        rules.append(
            .each([.transaction(.describe)], versions: 4...99, FindCoordinatorRequest()) { request, call in
                (request.coordinatorKeys, request.keyType) = (call.names, 1)
            } results: { response, _ in
                response.coordinators.map { ($0.key, $0.errorCode) }
            })
        rules.append(
            .whole([.group(.read)], JoinGroupRequest()) { request, _ in
                request.groupId = "a"
            })
        rules.append(
            .whole([.group(.read)], SyncGroupRequest()) { request, _ in
                request.groupId = "a"
            })
        rules.append(
            .whole([.group(.read)], HeartbeatRequest()) { request, _ in
                request.groupId = "a"
            })
        rules.append(
            .whole([.group(.read)], LeaveGroupRequest()) { request, _ in
                request.groupId = "a"
            })
        rules.append(
            .whole([.group(.read), .topic(.describe)], ConsumerGroupHeartbeatRequest()) { request, _ in
                request = makeJoiningHeartbeat("a")
                request.subscribedTopicNames = ["a"]
            })
        rules.append(
            .each([.group(.read), .topic(.read)], OffsetCommitRequest()) { request, call in
                request.groupId = "a"
                request.topics = call.names.map { name in
                    filled(.init()) {
                        ($0.name, $0.topicId, $0.partitions) = (name, call.id(name), [.init()])
                    }
                }
            } results: { response, call in
                response.topics.map { (call.name($0.name, $0.topicId), $0.partitions[0].errorCode) }
            })
        rules.append(
            .each([.transaction(.write), .group(.read), .topic(.read)], TxnOffsetCommitRequest()) {
                request, call in
                (request.transactionalId, request.groupId, request.producerId) = ("a", "a", 999_999)
                request.topics = call.names.map { name in
                    filled(.init()) {
                        ($0.name, $0.topicId, $0.partitions) = (name, call.id(name), [.init()])
                    }
                }
            } results: { response, call in
                response.topics.map { (call.name($0.name, $0.topicId), $0.partitions[0].errorCode) }
            })
        rules.append(
            .each([.group(.describe), .topic(.describe)], versions: 0...7, OffsetFetchRequest()) {
                request, call in
                request.groupId = "a"
                request.topics = call.names.map { name in
                    filled(.init()) { ($0.name, $0.partitionIndexes) = (name, [0]) }
                }
            } results: { response, _ in
                response.topics.map { ($0.name, $0.partitions[0].errorCode) }
            })
        rules.append(
            .each([.group(.describe), .topic(.describe)], versions: 8...99, OffsetFetchRequest()) {
                request, call in
                request = makeOffsetFetch(["a"])
                request.groups[0].topics = call.names.map { name in
                    filled(.init()) {
                        ($0.name, $0.topicId, $0.partitionIndexes) = (name, call.id(name), [0])
                    }
                }
            } results: { response, call in
                response.groups[0].topics.map { (call.name($0.name, $0.topicId), $0.partitions[0].errorCode) }
            })
        rules.append(
            .each([.group(.describe)], versions: 8...99, OffsetFetchRequest()) { request, call in
                request = makeOffsetFetch(call.names)
            } results: { response, _ in
                response.groups.map { ($0.groupId, $0.errorCode) }
            })
        rules.append(
            .listing([.group(.describe)], shows: .topic(.describe), versions: 2...7, OffsetFetchRequest()) {
                request, _ in
                (request.groupId, request.topics) = ("a", nil)
            } names: { response, _ in
                response.topics.map(\.name)
            })
        rules.append(
            .listing([.group(.describe)], shows: .topic(.describe), versions: 8...99, OffsetFetchRequest()) {
                request, _ in
                request = makeOffsetFetch(["a"])
            } names: { response, call in
                response.groups[0].topics.map { call.name($0.name, $0.topicId) }
            })
        rules.append(
            .each([.group(.delete), .topic(.read)], OffsetDeleteRequest()) { request, call in
                request.groupId = "a"
                request.topics = call.names.map { name in
                    filled(.init()) { ($0.name, $0.partitions) = (name, [.init()]) }
                }
            } results: { response, _ in
                response.topics.map { ($0.name, $0.partitions[0].errorCode) }
            })
        rules.append(
            .each([.group(.describe)], DescribeGroupsRequest()) { request, call in
                request.groups = call.names
            } results: { response, _ in
                response.groups.map { ($0.groupId, $0.errorCode) }
            })
        rules.append(
            .each([.group(.describe)], ConsumerGroupDescribeRequest()) { request, call in
                request.groupIds = call.names
            } results: { response, _ in
                response.groups.map { ($0.groupId, $0.errorCode) }
            })
        rules.append(
            .whole([.group(.read), .topic(.describe)], StreamsGroupHeartbeatRequest()) { request, _ in
                var topology = StreamsGroupHeartbeatRequest.Topology()
                topology.subtopologies = [filled(.init()) { $0.sourceTopics = ["a"] }]
                (request.groupId, request.topology) = ("a", topology)
            })
        rules.append(
            .each([.group(.describe)], StreamsGroupDescribeRequest()) { request, call in
                request.groupIds = call.names
            } results: { response, _ in
                response.groups.map { ($0.groupId, $0.errorCode) }
            })
        rules.append(
            .each([.group(.delete)], DeleteGroupsRequest()) { request, call in
                request.groupsNames = call.names
            } results: { response, _ in
                response.results.map { ($0.groupId, $0.errorCode) }
            })
        rules.append(
            .listing([], shows: .group(.describe), ListGroupsRequest()) { _, _ in

            } names: { response, _ in
                response.groups.map(\.groupId)
            })
        rules.append(
            .whole([.cluster(.idempotentWrite)], InitProducerIdRequest()) { request, _ in
                request.transactionalId = nil
            })
        rules.append(
            .whole([.transaction(.write)], InitProducerIdRequest()) { request, _ in
                request.transactionalId = "a"
            })
        rules.append(
            .each([.transaction(.write), .topic(.write)], versions: 0...3, AddPartitionsToTxnRequest()) {
                request, call in
                request.v3AndBelowTransactionalId = "a"
                request.v3AndBelowTopics = call.names.map { name in
                    filled(.init()) { ($0.name, $0.partitions) = (name, [0]) }
                }
            } results: { response, _ in
                response.resultsByTopicV3AndBelow.map {
                    ($0.name, $0.resultsByPartition[0].partitionErrorCode)
                }
            })
        rules.append(
            .whole([.clusterAction], versions: 4...99, AddPartitionsToTxnRequest()) { request, _ in
                request.transactions = [filled(.init()) { $0.transactionalId = "a" }]
            })
        rules.append(
            .whole([.transaction(.write), .group(.read)], AddOffsetsToTxnRequest()) { request, _ in
                (request.transactionalId, request.groupId, request.producerId) = ("a", "a", 999_999)
            })
        rules.append(
            .whole([.transaction(.write)], EndTxnRequest()) { request, _ in
                (request.transactionalId, request.producerId) = ("a", 999_999)
            })
        rules.append(
            .whole([.clusterAction], WriteTxnMarkersRequest()) { request, _ in
                request = abortion
            })
        rules.append(
            .each([.transaction(.describe)], DescribeTransactionsRequest()) { request, call in
                request.transactionalIds = call.names
            } results: { response, _ in
                response.transactionStates.map { ($0.transactionalId, $0.errorCode) }
            })
        rules.append(
            .listing([.transaction(.describe)], shows: .topic(.describe), DescribeTransactionsRequest()) {
                request, _ in
                request.transactionalIds = ["a"]
            } names: { response, _ in
                response.transactionStates[0].topics.map(\.topic)
            })
        rules.append(
            .listing([], shows: .transaction(.describe), ListTransactionsRequest()) { _, _ in

            } names: { response, _ in
                response.transactionStates.map(\.transactionalId)
            })
        return rules
    }

    /// Aborts a transaction in partition 0 of `a`.
    static var abortion: WriteTxnMarkersRequest {
        var marker = WriteTxnMarkersRequest.WritableTxnMarker()
        marker.producerId = 999_999
        marker.topics = [filled(.init()) { ($0.name, $0.partitionIndexes) = ("a", [0]) }]
        return filled(WriteTxnMarkersRequest()) { $0.markers = [marker] }
    }
}
