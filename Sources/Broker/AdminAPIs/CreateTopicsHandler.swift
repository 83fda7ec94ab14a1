import BrokerRuntime
import Configuration
import CoreProperties
import HashTreeCollections
import Messages
import Metadata
import Replicas
import Requests
import Vocabulary

/// CreateTopics (19). Source: KIP-4, KIP-464 (defaults), KIP-516 (ids), KIP-525 (configurations in the response).
final class CreateTopicsHandler: APIHandler {
    typealias Request = CreateTopicsRequest

    private let loop: ControlEnvironment
    private let controller: ControllerClient

    init(loop: ControlEnvironment, controller: ControllerClient) {
        self.loop = loop
        self.controller = controller
    }

    /// `route` checks each topic.
    static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        Route(request, items: \.topics, appending: \.topics, .toBroker) {
            router.denial(of: Access(.create, topic: $0.name)) ?? .here
        }
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        response(to: request, MetadataError(error))
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        var quota = MutationQuota(loop.broker, reply.context, image: loop.image, strictFrom: 6)
        var throttled: [Response.CreatableTopicResult] = []
        let admitted = request.topics.filter { topic in
            if request.validateOnly || quota.admit(partitions: newPartitions(of: topic), of: topic.name) {
                return true
            }
            throttled.append(Self.result(topic.name, MutationQuota.error))
            return false
        }
        let topics = admitted.map { topic in
            NewTopic(
                name: topic.name, partitionCount: topic.numPartitions,
                replicationFactor: topic.replicationFactor,
                assignments: topic.assignments.map { ($0.partitionIndex, $0.brokerIds.map { BrokerID($0) }) },
                configs: topic.configs.map { ($0.name, $0.value) })
        }
        controller.submit(
            .createTopics(topics, validateOnly: request.validateOnly),
            deadline: reply.context.deadline(afterMs: request.timeoutMs)
        ) { [unowned self] outcome in
            guard case .done(.topicsCreated(let created)) = outcome else {
                return reply.send(Self.response(to: request, outcome.failure))
            }
            var response = response(to: request, created, reply.context)
            quota.settle(rejected: created.filter { $0.error != nil }.map(\.name))
            (response.topics, response.throttleTimeMs) = (response.topics + throttled, quota.throttleMs)
            reply.send(response)
        }
    }

    private func newPartitions(of topic: Request.CreatableTopic) -> Int {
        if loop.image.topic(named: topic.name) != nil { return 0 }
        if !topic.assignments.isEmpty { return topic.assignments.count }
        return topic.numPartitions == -1
            ? loop.effectiveConfigs[NodeProperties.numPartitions] : Int(topic.numPartitions)
    }

    private func response(
        to request: Request, _ created: [CreatedTopic], _ context: RequestContext
    )
        -> Response
    {
        let configs = TopicConfigAnswers(loop.effectiveConfigs, Self.config)
        let permissions = loop.permissions(for: context)
        // A topic that was created occurs once in the request.
        let asked = Dictionary(request.topics.map { ($0.name.exact, $0) }) { first, _ in first }
        var response = Response()
        response.topics = created.map { topic in
            var result = Self.result(topic.name, topic.error)
            if topic.error != nil { return result }
            result.topicId = topic.id
            guard context.version >= 5 else { return result }
            guard permissions.allows(Access(.describeConfigs, topic: topic.name)) else {
                result.topicConfigErrorCode = ErrorCode.topicAuthorizationFailed.rawValue
                return result
            }
            (result.numPartitions, result.replicationFactor) = (topic.partitionCount, topic.replicationFactor)
            var overrides = TreeDictionary<String, String>()
            for (name, value) in InternalTopic(named: topic.name)?.pinnedConfigs ?? [] {
                overrides[name] = value
            }
            // The controller may have applied the default for tiering.
            for (name, value) in loop.image.config(.topic(topic.name)) { overrides[name] = value }
            for config in asked[topic.name.exact]?.configs ?? [] { overrides[config.name] = config.value }
            let inSyncMin = loop.image.defaultInSyncMin(replicas: Int(topic.replicationFactor))
            result.configs = configs(overrides, of: topic.name, inSyncMin: inSyncMin)
            return result
        }
        return response
    }

    private static func response(to request: Request, _ error: MetadataError) -> Response {
        Response(topics: request.topics.map { result($0.name, error) })
    }

    private static func config(_ config: ResolvedConfig) -> Response.CreatableTopicConfigs {
        .init(
            name: config.name, value: config.isSensitive ? nil : config.value,
            configSource: config.source.rawValue, isSensitive: config.isSensitive)
    }

    private static func result(_ name: String, _ error: MetadataError?) -> Response.CreatableTopicResult {
        .init(name: name, errorCode: error?.code.rawValue ?? 0, errorMessage: error?.message)
    }
}

extension CreateTopicsHandler: AuditedHandler {
    static func changes(_ request: Request, _ response: Response, version: Int16) -> [AdminChange] {
        if request.validateOnly { return [] }
        let asked = Dictionary(request.topics.map { ($0.name.exact, $0) }) { first, _ in first }
        return response.topics.uniqued(by: \.name).map { result in
            AdminChange(Access(.create, topic: result.name), error: result.errorCode) {
                describe(asked[result.name], $0.topic)
            }
        }
    }

    private static func describe(_ topic: CreateTopicsRequest.CreatableTopic?, _ catalogue: ConfigCatalogue)
        -> String
    {
        var parts = ["create topic"]
        if let topic {
            let partitions = topic.assignments.isEmpty ? Int(topic.numPartitions) : topic.assignments.count
            let replicas = topic.assignments.first?.brokerIds.count ?? Int(topic.replicationFactor)
            if partitions != -1 { parts.append("partitions=\(partitions)") }
            if replicas != -1 { parts.append("replication.factor=\(replicas)") }
            parts += topic.configs.map {
                ConfigChanges.assignment($0.name, $0.value, in: catalogue)
            }
        }
        return parts.joined(separator: " ")
    }
}
