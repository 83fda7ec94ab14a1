import HashTreeCollections
package import Loops
package import Messages
import Metadata
import Partitions
package import Requests
package import Vocabulary

/// Metadata (3): the brokers, the topics and their leaders. May create the topics first. Source: KIP-430
/// (authorized operations), KIP-516 (topic ids).
package final class MetadataHandler: AnyBrokerHandler {
    private static let permanentCreationErrors: [ErrorCode] = [
        .invalidTopicException, .invalidReplicationFactor, .invalidConfig,
    ]

    private var allTopics: AllTopicsAnswers = AllTopicsAnswers()

    private let loop: LoopEnvironment

    package init(loop: LoopEnvironment) { self.loop = loop }

    @_optimize(none)
    package static func accesses(of request: MetadataRequest, version: Int16) -> [Access] {
        guard !request.asksForAllTopics(version: version) else { return [Access(.describe, .cluster)] }
        return (request.topics ?? []).map { Access(.describe, topic: $0.name ?? "", id: $0.topicId) }
    }

    @_optimize(none)
    package static func errorResponse(to request: MetadataRequest, _ error: ErrorCode, version: Int16)
        -> MetadataResponse
    {
        var response = MetadataResponse()
        response.errorCode = error.rawValue
        response.topics = (request.topics ?? []).map { failure(of: $0.name, $0.topicId, error) }
        return response
    }

    package func handle(_ request: MetadataRequest, _ reply: Reply<MetadataResponse>) {
        let context = reply.context
        if let form = AllTopicsAnswers.Form(
            request, version: context.version, listener: context.origin.listener)
        {
            let cached = allTopics.response(form, topologyVersion: loop.topology.version) {
                EncodedResponse(describe(request, context), for: context)
            }
            return reply.send(encoded: cached.readdressed(to: context))
        }
        let missing = namesToCreate(request, version: context.version)
        if missing.isEmpty { return reply.send(describe(request, context)) }
        let callback = LoopCallback<[ExactText: ErrorCode]>(on: loop.id) { [unowned self] errors in
            reply.send(describe(request, context, creationErrors: errors))
        }
        loop.post(.control(.createTopics(missing, callback)))
    }

    private func namesToCreate(_ request: MetadataRequest, version: Int16) -> [String] {
        guard loop.broker.config.autoCreateTopics, version < 4 || request.allowAutoTopicCreation,
            request.isValid(version: version)
        else { return [] }
        return request.uniqueTopics.compactMap { topic in
            guard topic.topicId == .zero, let name = topic.name, loop.topology.image.topicIDs[name] == nil
            else { return nil }
            return TopicName.problem(name) == nil && name != TopicName.clusterMetadata ? name : nil
        }
    }

    private func describe(
        _ request: MetadataRequest, _ context: RequestContext, creationErrors: [ExactText: ErrorCode] = [:]
    ) -> MetadataResponse {
        let (view, version) = (loop.view(for: context), context.version)
        let isValid = request.isValid(version: version)
        var response =
            isValid ? MetadataResponse() : Self.errorResponse(to: request, .invalidRequest, version: version)
        response.brokers = view.nodes(includingFenced: false).map { node in
            var broker = MetadataResponse.MetadataResponseBroker()
            (broker.nodeId, broker.host, broker.port, broker.rack) = (
                node.id.value, node.host, node.port, node.rack
            )
            return broker
        }
        (response.clusterId, response.controllerId) = (view.clusterID, view.controllerID.value)
        if request.includeClusterAuthorizedOperations {
            response.clusterAuthorizedOperations = AuthorizedOperations.cluster
        }
        guard isValid else { return response }
        let operations =
            request.includeTopicAuthorizedOperations
            ? AuthorizedOperations.topic : AuthorizedOperations.omitted
        if request.asksForAllTopics(version: version) {
            response.topics = view.image.topicsByName.map { Self.describe($0, operations, in: view) }
            return response
        }
        response.topics = request.uniqueTopics.map { asked in
            let (id, name) = (asked.topicId, asked.name ?? "")
            if let topic = id == .zero ? view.image.topic(named: name) : view.image.topic(id) {
                return Self.describe(topic, operations, in: view)
            }
            if id != .zero { return Self.failure(of: nil, id, .unknownTopicId) }
            if TopicName.problem(name) != nil { return Self.failure(of: name, id, .invalidTopicException) }
            switch creationErrors[name.exact] {
            case let error? where Self.permanentCreationErrors.contains(error):
                return Self.failure(of: name, id, error)
            // Clients retry this one.
            default: return Self.failure(of: name, id, .unknownTopicOrPartition)
            }
        }
        return response
    }

    private static func describe(_ state: TopicState, _ operations: Int32, in view: ClusterView)
        -> MetadataResponse.MetadataResponseTopic
    {
        var topic = MetadataResponse.MetadataResponseTopic()
        (topic.name, topic.topicId, topic.isInternal) = (state.name, state.id, state.isInternal)
        topic.topicAuthorizedOperations = operations
        topic.partitions = view.image.partitions(of: state).enumerated().map { index, partition in
            let (error, leader) = view.leader(of: partition)
            var result = MetadataResponse.MetadataResponsePartition()
            (result.partitionIndex, result.errorCode) = (Int32(index), error.rawValue)
            (result.leaderId, result.leaderEpoch) = (leader.value, partition.leaderEpoch.value)
            result.replicaNodes = partition.replicas.map(\.value)
            result.isrNodes = partition.isr.map(\.value)
            result.offlineReplicas = view.offlineReplicas(of: partition)
            return result
        }
        return topic
    }

    private static func failure(of name: String?, _ id: TopicID, _ error: ErrorCode)
        -> MetadataResponse.MetadataResponseTopic
    {
        var topic = MetadataResponse.MetadataResponseTopic()
        (topic.name, topic.topicId, topic.errorCode) = (name, id, error.rawValue)
        topic.isInternal = name.map(TopicName.isInternal) ?? false
        return topic
    }
}

extension MetadataRequest {
    /// Version 0 has no null, and uses the empty list instead.
    func asksForAllTopics(version: Int16) -> Bool { topics.map { version == 0 && $0.isEmpty } ?? true }

    /// Versions 10 and 11 have a field for the topic id, but may not use it (KAFKA-13701).
    fileprivate func isValid(version: Int16) -> Bool {
        (topics ?? []).allSatisfy {
            version < 12 ? $0.name != nil && $0.topicId == .zero : $0.name != nil || $0.topicId != .zero
        }
    }

    fileprivate var uniqueTopics: [MetadataRequestTopic] {
        var (names, ids) = (Set<ExactText>(), Set<TopicID>())
        return (topics ?? []).filter {
            $0.topicId != .zero
                ? ids.insert($0.topicId).inserted : names.insert($0.name?.exact ?? "").inserted
        }
    }
}
