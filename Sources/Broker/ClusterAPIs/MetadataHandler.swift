import BrokerRuntime
import HashTreeCollections
import Messages
import Metadata
import Partitions
import Requests
import Vocabulary

/// Metadata (3): the brokers, the topics and their leaders. May create the topics first. Source: KIP-430
/// (authorized operations), KIP-516 (topic ids).
final class MetadataHandler: AnyBrokerHandler {
    private static let permanentCreationErrors: [ErrorCode] = [
        .invalidTopicException, .invalidReplicationFactor, .invalidConfig, .topicAuthorizationFailed,
    ]

    private var allTopics: AllTopicsAnswers = AllTopicsAnswers()

    private let loop: LoopEnvironment
    private let failovers: FailoverWaits
    private let formerLeaders: FormerLeaders

    init(loop: LoopEnvironment, connections: ClientConnections) {
        formerLeaders = FormerLeaders(loop: loop, connections: connections)
        self.loop = loop
        failovers = FailoverWaits(loop: loop)
    }

    /// `handle` checks each topic.
    static func accesses(of request: MetadataRequest, version: Int16) -> [Access] { [] }

    static func errorResponse(to request: MetadataRequest, _ error: ErrorCode, version: Int16)
        -> MetadataResponse
    {
        MetadataResponse(
            topics: (request.topics ?? []).map { failure(of: $0.name, $0.topicId, error) },
            errorCode: error.rawValue)
    }

    func handle(_ request: MetadataRequest, _ reply: Reply<MetadataResponse>) {
        failovers.afterFailover(of: topicIDs(of: request, version: reply.context.version)) {
            [unowned self] outcome in
            // A stopping broker closes each connection right after its last response. If that is a Metadata
            // response, it cancels librdkafka's re-bootstrap, and the client never re-bootstraps again.
            if outcome == .brokerIsStopping, reply.closeConnection() { return }
            respond(to: request, reply)
        }
    }

    private func topicIDs(of request: MetadataRequest, version: Int16) -> [TopicID] {
        let image = loop.topology.image
        if request.asksForAllTopics(version: version) { return Array(image.topics.keys) }
        return request.uniqueTopics.compactMap {
            $0.topicId != .zero ? $0.topicId : image.topicIDs[$0.name ?? ""]
        }
    }

    private func respond(to request: MetadataRequest, _ reply: Reply<MetadataResponse>) {
        let context = reply.context
        if loop.redirects(context.origin) { return redirect(request, reply) }
        if var form = AllTopicsAnswers.Form(
            request, version: context.version, listener: context.origin.listener)
        {
            if loop.hasAuthorizer {
                (form.principal, form.address) = (context.origin.principal, context.origin.address)
            }
            form.includesRestoringTopics = Self.seesRestoringTopics(context)
            let cached = allTopics.response(form, topologyVersion: loop.topology.version) {
                EncodedResponse(describe(request, context), for: context)
            }
            return reply.send(encoded: cached.readdressed(to: context))
        }
        let (missing, denied) = namesToCreate(request, context)
        if missing.isEmpty { return reply.send(describe(request, context, creationErrors: denied)) }
        let callback = LoopCallback<[ExactText: ErrorCode]>(on: loop.id) { [unowned self] errors in
            // Clients repeat the request while a creation fails, so only successes are audited.
            let changes = missing.filter { errors[$0] == nil && loop.topology.image.topicIDs[$0] != nil }.map
            {
                AdminChange(Access(.create, topic: $0), "create topic automatically", error: 0)
            }
            AdminChange.audit(changes, of: context, in: loop.turn)
            reply.send(describe(request, context, creationErrors: errors.merging(denied) { $1 }))
        }
        loop.post(.control(ControllerCall.createTopics(missing, callback)))
    }

    /// Names the other brokers, and this one only for partitions that cannot have moved. librdkafka and the Java
    /// client both prefer an open connection for their next request, so this one is closed.
    private func redirect(_ request: MetadataRequest, _ reply: Reply<MetadataResponse>) {
        let (own, unavailable) = (loop.nodeID.value, ErrorCode.leaderNotAvailable.rawValue)
        var response = describe(request, reply.context)
        var leadsAny = false
        for (position, topic) in response.topics.enumerated() {
            // The topic may have been created since, and clients act on its absence.
            if [.unknownTopicOrPartition, .unknownTopicId].contains(ErrorCode(rawValue: topic.errorCode)) {
                response.topics[position].errorCode = unavailable
            }
            for (index, partition) in topic.partitions.enumerated() where partition.leaderId == own {
                if loop.topology.topic(id: topic.topicId)?.partition(partition.partitionIndex)?.isLed == true
                {
                    leadsAny = true
                } else {
                    response.topics[position].partitions[index].leaderId = -1
                    response.topics[position].partitions[index].errorCode = unavailable
                }
            }
        }
        if let other = response.brokers.first(where: { $0.nodeId != own }) {
            // librdkafka never returns to a broker that it has forgotten, although this one may be the only survivor.
            if !leadsAny, !loop.broker.quorum.isStopping { response.brokers.removeAll { $0.nodeId == own } }
            if response.controllerId == own { response.controllerId = other.nodeId }
        }
        reply.send(response)
        _ = reply.closeConnection()
    }

    private func namesToCreate(_ request: MetadataRequest, _ context: RequestContext) -> (
        allowed: [String], denied: [ExactText: ErrorCode]
    ) {
        guard context.version < 4 || request.allowAutoTopicCreation,
            loop.broker.config.autoCreatesTopics(in: loop.topology.image),
            request.isValid(version: context.version)
        else { return ([], [:]) }
        let permissions = loop.permissions(for: context)
        var (allowed, denied) = ([String](), [ExactText: ErrorCode]())
        for topic in request.uniqueTopics {
            guard topic.topicId == .zero, let name = topic.name, loop.topology.image.topicIDs[name] == nil,
                permissions.allows(Access(.describe, topic: name))
            else { continue }
            if let error = permissions.denial(of: Access(.create, topic: name)) {
                denied[name] = error
            } else if TopicName.problem(name) == nil, name != TopicName.clusterMetadata {
                allowed.append(name)
            }
        }
        return (allowed, denied)
    }

    private func describe(
        _ request: MetadataRequest, _ context: RequestContext, creationErrors: [ExactText: ErrorCode] = [:]
    ) -> MetadataResponse {
        let (view, version) = (loop.view(for: context), context.version)
        let isValid = request.isValid(version: version)
        var response =
            isValid ? MetadataResponse() : Self.errorResponse(to: request, .invalidRequest, version: version)
        response.brokers = view.nodes(includingFenced: false).map { node in
            .init(nodeId: node.id.value, host: node.host, port: node.port, rack: node.rack)
        }
        (response.clusterId, response.controllerId) = (view.clusterID, view.controllerID.value)
        let permissions = loop.permissions(for: context)
        if request.includeClusterAuthorizedOperations {
            response.clusterAuthorizedOperations = permissions.clusterOperations
        }
        guard isValid else { return response }
        func described(_ state: TopicState) -> MetadataResponse.MetadataResponseTopic {
            var topic = Self.describe(state, in: view)
            if request.includeTopicAuthorizedOperations {
                topic.topicAuthorizedOperations = permissions.operations(on: .topic(state.name.exact))
            }
            return topic
        }
        func isShown(_ topic: TopicState) -> Bool {
            !view.image.awaitsPositions(topic.name) || Self.seesRestoringTopics(context)
        }
        if request.asksForAllTopics(version: version) {
            response.topics = view.image.topicsByName.filter {
                permissions.allows(Access(.describe, topic: $0.name)) && isShown($0)
            }.map(described)
            return response
        }
        response.topics = request.uniqueTopics.map { asked in
            let (id, name) = (asked.topicId, asked.name ?? "")
            if let error = permissions.denial(of: Access(.describe, topic: name, id: id)) {
                return Self.failure(of: id == .zero ? name : nil, id, error)
            }
            if let topic = id == .zero ? view.image.topic(named: name) : view.image.topic(id), isShown(topic)
            {
                return described(topic)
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
        formerLeaders.add(to: &response, of: request, in: view, for: context)
        return response
    }

    /// The tools that continue, inspect or end a restore. See `ClusterImage.awaitsPositions`.
    private static func seesRestoringTopics(_ context: RequestContext) -> Bool {
        context.origin.acceptsStaleMetadata || context.origin.isHTTP
            || context.clientID == "needletail-mirror"
    }

    private static func describe(_ state: TopicState, in view: ClusterView)
        -> MetadataResponse.MetadataResponseTopic
    {
        var topic = MetadataResponse.MetadataResponseTopic(
            name: state.name, topicId: state.id, isInternal: state.isInternal)
        let partitions: TopicPartitions = view.image.partitions.states(of: state.id)
        topic.partitions = (0..<partitions.endIndex).map { index in
            let partition: PartitionState = partitions[index]
            let (error, leader) = view.leader(of: partition)
            return MetadataResponse.MetadataResponsePartition(
                errorCode: error.rawValue, partitionIndex: Int32(index), leaderId: leader.value,
                leaderEpoch: partition.leaderEpoch.value, replicaNodes: partition.replicas.map(\.value),
                isrNodes: view.isr(of: partition), offlineReplicas: view.offlineReplicas(of: partition))
        }
        return topic
    }

    private static func failure(of name: String?, _ id: TopicID, _ error: ErrorCode)
        -> MetadataResponse.MetadataResponseTopic
    {
        .init(
            errorCode: error.rawValue, name: name, topicId: id,
            isInternal: error != .topicAuthorizationFailed && name.map(TopicName.isInternal) ?? false)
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
