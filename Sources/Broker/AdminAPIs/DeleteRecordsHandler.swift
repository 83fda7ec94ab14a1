import BrokerRuntime
import LogMaintenance
import Messages
import Partitions
import Requests
import Vocabulary

/// DeleteRecords (21): advances log start offsets. Source: KIP-107.
struct DeleteRecordsHandler: APIHandler {
    typealias Request = DeleteRecordsRequest

    let deleter: RecordDeleter

    /// `route` checks each topic.
    static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        let forwarding = Forwarding.toLeader(waitMs: max(request.timeoutMs, PendingFsync.waitMaxMs))
        return Route(request, topics: \.topics, \.partitions, results: \.topics, \.partitions, forwarding) {
            router.denial(of: Access(.delete, topic: $0.name))
        } destination: {
            router.leader(ofTopic: $0.name, partition: $1.partitionIndex)
        }
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        response(to: request) { (-1, error) }
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        let deletions = request.topics.flatMap { topic in
            topic.partitions.map {
                (
                    partition: TopicPartition(topic: topic.name, partition: $0.partitionIndex),
                    offset: $0.offset
                )
            }
        }
        deleter.delete(
            deletions, timeoutMs: request.timeoutMs,
            deadline: reply.context.deadline(afterMs: request.timeoutMs)
        ) { outcomes in
            var rest = outcomes[...]
            reply.send(Self.response(to: request) { rest.removeFirst() })
        }
    }

    private static func response(to request: Request, nextOutcome: () -> RecordDeleter.Outcome) -> Response {
        var response = Response()
        response.topics = request.topics.map { asked in
            var topic = Response.DeleteRecordsTopicResult(name: asked.name)
            topic.partitions = asked.partitions.map { partition in
                let (start, error) = nextOutcome()
                return Response.DeleteRecordsPartitionResult(
                    partitionIndex: partition.partitionIndex, lowWatermark: start.value,
                    errorCode: error.rawValue)
            }
            return topic
        }
        return response
    }
}

extension DeleteRecordsHandler: AuditedHandler {
    static func changes(_ request: Request, _ response: Response, version: Int16) -> [AdminChange] {
        zip(request.topics, response.topics).flatMap { topic, results in
            zip(topic.partitions, results.partitions).map { asked, result in
                AdminChange(
                    Access(.delete, topic: topic.name),
                    "delete records of partition \(asked.partitionIndex) before offset \(asked.offset)",
                    error: result.errorCode)
            }
        }
    }
}
