import BrokerRuntime
import Messages
import Metadata
import Requests
import Replicas
import Vocabulary

/// CreatePartitions (37). Source: KIP-195.
struct CreatePartitionsHandler: APIHandler {
    typealias Request = CreatePartitionsRequest

    let loop: ControlEnvironment
    let controller: ControllerClient

    /// `route` checks each topic.
    static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        Route(request, items: \.topics, appending: \.results, .toBroker) {
            router.denial(of: Access(.alter, topic: $0.name)) ?? .here
        }
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        response(to: request, MetadataError(error))
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        var quota = MutationQuota(loop.broker, reply.context, image: loop.image, strictFrom: 3)
        var throttled: [Response.CreatePartitionsTopicResult] = []
        let admitted = request.topics.filter { topic in
            let added =
                loop.image.topic(named: topic.name).map { Int(topic.count) - Int($0.partitionCount) } ?? 0
            if request.validateOnly || quota.admit(partitions: added, of: topic.name) { return true }
            throttled.append(Self.result(topic.name, MutationQuota.error))
            return false
        }
        let partitions = admitted.map { topic in
            NewPartitions(
                topic: topic.name, count: topic.count,
                assignments: topic.assignments?.map { $0.brokerIds.map { BrokerID($0) } })
        }
        controller.submit(
            .createPartitions(partitions, validateOnly: request.validateOnly),
            deadline: reply.context.deadline(afterMs: request.timeoutMs)
        ) { outcome in
            guard case .done(.partitionsCreated(let created)) = outcome else {
                return reply.send(Self.response(to: request, outcome.failure))
            }
            var response = Response(results: created.map { Self.result($0.topic, $0.error) } + throttled)
            quota.settle(rejected: created.filter { $0.error != nil }.map(\.topic))
            response.throttleTimeMs = quota.throttleMs
            reply.send(response)
        }
    }

    private static func response(to request: Request, _ error: MetadataError) -> Response {
        Response(results: request.topics.map { result($0.name, error) })
    }

    private static func result(_ name: String, _ error: MetadataError?)
        -> Response.CreatePartitionsTopicResult
    {
        .init(name: name, errorCode: error?.code.rawValue ?? 0, errorMessage: error?.message)
    }
}

extension CreatePartitionsHandler: AuditedHandler {
    static func changes(_ request: Request, _ response: Response, version: Int16) -> [AdminChange] {
        if request.validateOnly { return [] }
        let counts = Dictionary(request.topics.map { ($0.name.exact, $0.count) }) { first, _ in first }
        return response.results.map {
            AdminChange(
                Access(.alter, topic: $0.name), "increase partitions to \(counts[$0.name] ?? -1)",
                error: $0.errorCode)
        }
    }
}
