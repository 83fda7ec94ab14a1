import Messages
import Records
import Vocabulary

@testable import BrokerRuntime

extension AccessRule {
    /// Produce, Fetch and the offset lookups.
    static var data: [AccessRule] {
        var rules: [AccessRule] = []
        rules.append(
            .each([.topic(.write)], versions: 3...99, ProduceRequest()) { request, call in
                request = produce(call, transactionalID: nil)
            } results: { response, call in
                response.responses.map {
                    (call.name($0.name, $0.topicId), $0.partitionResponses[0].errorCode)
                }
            })
        rules.append(
            .each([.transaction(.write), .topic(.write)], versions: 3...99, ProduceRequest()) {
                request, call in
                request = produce(call, transactionalID: "a")
            } results: { response, call in
                response.responses.map {
                    (call.name($0.name, $0.topicId), $0.partitionResponses[0].errorCode)
                }
            })
        rules.append(
            .each([.topic(.read)], FetchRequest()) { request, call in
                request.topics = call.names.map { name in
                    filled(.init()) {
                        ($0.topic, $0.topicId, $0.partitions) = (name, call.id(name), [.init()])
                    }
                }
            } results: { response, call in
                response.responses.map { (call.name($0.topic, $0.topicId), $0.partitions[0].errorCode) }
            })
        rules.append(
            AccessRule.whole([.clusterAction], FetchRequest()) { request, call in
                if call.version < 15 { request.replicaId = 2 } else { request.replicaState.replicaId = 2 }
                request.topics = call.names.map { name in
                    filled(.init()) {
                        ($0.topic, $0.topicId, $0.partitions) = (name, call.id(name), [.init()])
                    }
                }
            }.failing(with: .topicAuthorizationFailed))
        rules.append(
            AccessRule.whole([.clusterAction, .topic(.read)], versions: 0...14, FetchRequest()) {
                request, call in
                request.replicaId = -2
                request.topics = call.names.map { name in
                    filled(.init()) {
                        ($0.topic, $0.topicId, $0.partitions) = (name, call.id(name), [.init()])
                    }
                }
            }.failing(with: .topicAuthorizationFailed))
        rules.append(
            .each([.topic(.describe)], ListOffsetsRequest()) { request, call in
                request.replicaId = -1
                request.topics = call.names.map { name in
                    filled(.init()) { ($0.name, $0.partitions) = (name, [.init()]) }
                }
            } results: { response, _ in
                response.topics.map { ($0.name, $0.partitions[0].errorCode) }
            })
        rules.append(
            AccessRule.whole([.clusterAction, .topic(.describe)], ListOffsetsRequest()) { request, call in
                request.replicaId = -2
                request.topics = call.names.map { name in
                    filled(.init()) { ($0.name, $0.partitions) = (name, [.init()]) }
                }
            }.failing(with: .topicAuthorizationFailed))
        rules.append(
            .each([.topic(.describe)], OffsetForLeaderEpochRequest()) { request, call in
                request.topics = call.names.map { name in
                    filled(.init()) { ($0.topic, $0.partitions) = (name, [.init()]) }
                }
            } results: { response, _ in
                response.topics.map { ($0.topic, $0.partitions[0].errorCode) }
            })
        rules.append(
            .each([.topic(.read)], DescribeProducersRequest()) { request, call in
                request.topics = call.names.map { name in
                    filled(.init()) { ($0.name, $0.partitionIndexes) = (name, [0]) }
                }
            } results: { response, _ in
                response.topics.map { ($0.name, $0.partitions[0].errorCode) }
            })
        rules.append(
            .each([.topic(.delete)], DeleteRecordsRequest()) { request, call in
                request.topics = call.names.map { name in
                    filled(.init()) { ($0.name, $0.partitions) = (name, [.init()]) }
                }
            } results: { response, _ in
                response.topics.map { ($0.name, $0.partitions[0].errorCode) }
            })
        return rules
    }

    private static func produce(_ call: Call, transactionalID: String?) -> ProduceRequest {
        var builder = BatchBuilder()
        if transactionalID != nil {
            builder.isTransactional = true
            (builder.producerID, builder.producerEpoch, builder.baseSequence) = (999_999, 0, 0)
        }
        builder.append(timestamp: 1_700_000_000_000, key: nil, value: [1])
        var partition = ProduceRequest.PartitionProduceData()
        partition.records = builder.finish()
        var request = ProduceRequest()
        (request.transactionalId, request.acks, request.timeoutMs) = (transactionalID, -1, 1000)
        request.topicData = call.names.map { name in
            filled(.init()) { ($0.name, $0.topicId, $0.partitionData) = (name, call.id(name), [partition]) }
        }
        return request
    }
}
