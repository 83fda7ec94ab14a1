import BrokerRuntime
import Messages
import Metadata
import Requests
import Replicas
import Vocabulary

/// AlterPartitionReassignments (45). Source: KIP-455.
struct AlterPartitionReassignmentsHandler: AnyBrokerHandler {
    typealias Request = AlterPartitionReassignmentsRequest

    let controller: ControllerClient

    static func accesses(of request: Request, version: Int16) -> [Access] { [Access(.alter, .cluster)] }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        let moves = request.topics.flatMap { topic in
            topic.partitions.map {
                Reassignment(
                    topic: topic.name, partition: $0.partitionIndex,
                    replicas: $0.replicas?.map { BrokerID($0) })
            }
        }
        controller.submit(
            .reassignPartitions(moves, allowsFactorChange: request.allowReplicationFactorChange),
            deadline: reply.context.deadline(afterMs: request.timeoutMs)
        ) { outcome in
            var response = Response(allowReplicationFactorChange: request.allowReplicationFactorChange)
            // The Java client retries NOT_CONTROLLER only at the top level.
            if let error = outcome.error, error.code == .notController {
                (response.errorCode, response.errorMessage) = (error.code.rawValue, error.message)
            }
            response.responses = outcome.resultsByTopic(
                for: moves.map { TopicPartition(topic: $0.topic, partition: $0.partition) }
            ).map { name, results in
                var topic = Response.ReassignableTopicResponse(name: name)
                topic.partitions = results.map { result in
                    var partition = Response.ReassignablePartitionResponse(
                        partitionIndex: result.partition, errorCode: result.error?.code.rawValue ?? 0)
                    partition.errorMessage =
                        result.error?.code == .noReassignmentInProgress ? nil : result.error?.message
                    return partition
                }
                return topic
            }
            reply.send(response)
        }
    }
}

extension AlterPartitionReassignmentsHandler: AuditedHandler {
    static func changes(_ request: Request, _ response: Response, version: Int16) -> [AdminChange] {
        var errors: [ExactText: [Int32: Int16]] = [:]
        for topic in response.responses {
            errors[topic.name] = Dictionary(topic.partitions.map { ($0.partitionIndex, $0.errorCode) }) {
                first, _ in first
            }
        }
        return request.topics.flatMap { topic in
            let codes = errors[topic.name] ?? [:]
            return topic.partitions.map { [name = topic.name] asked in
                AdminChange(
                    Access(.alter, .cluster), describe(asked, of: name),
                    error: codes[asked.partitionIndex] ?? response.errorCode)
            }
        }
    }

    private static func describe(
        _ asked: AlterPartitionReassignmentsRequest.ReassignablePartition, of topic: String
    ) -> String {
        let partition = "\(topic)-\(asked.partitionIndex)"
        return asked.replicas.map { "reassign \(partition) to \($0)" }
            ?? "cancel reassignment of \(partition)"
    }
}

extension AlterPartitionReassignmentsResponse: ErrorCodeResponse {}
