import Loops
import Messages
import Metadata
import Serving
import Vocabulary

/// CreateTopics (19). Source: KIP-4, KIP-464 (defaults), KIP-525 (configurations in the answer), KIP-516
/// (ids).
extension ControlLoop {
    @_optimize(none)
    func handleCreateTopics(_ message: CreateTopicsRequest, _ request: ControlRequest) {
        let command = MetadataCommand.createTopics(
            message.topics.map(Self.newTopic), validateOnly: message.validateOnly)
        submit(command, deadline: request.deadline) { [unowned self] in
            var response = CreateTopicsResponse()
            response.topics = outcome($0) { reply in
                guard case .topicsCreated(let created) = reply else { return nil }
                return results(created, message, tellsConfigs: request.ticket.apiVersion >= 5)
            } refused: { error in
                message.topics.map { Self.refusal($0.name, error) }
            }
            reply(request.ticket, response)
        }
    }

    @_optimize(none)
    private static func newTopic(_ topic: CreateTopicsRequest.CreatableTopic) -> NewTopic {
        NewTopic(
            name: topic.name, partitionCount: topic.numPartitions, replicationFactor: topic.replicationFactor,
            assignments: topic.assignments.map { ($0.partitionIndex, $0.brokerIds.map { BrokerID($0) }) },
            configs: topic.configs.map { ($0.name, $0.value) })
    }

    @_optimize(none)
    private func results(
        _ created: [CreatedTopic], _ message: CreateTopicsRequest, tellsConfigs: Bool
    ) -> [CreateTopicsResponse.CreatableTopicResult] {
        let configs = TopicConfigAnswers(effectiveConfigs, Self.config)
        // Those that were created stand in the request once.
        let asked = Dictionary(message.topics.map { ($0.name.exact, $0) }, uniquingKeysWith: { first, _ in first })
        return created.map { topic in
            if let error = topic.error { return Self.refusal(topic.name, error) }
            var result = CreateTopicsResponse.CreatableTopicResult()
            result.name = topic.name
            result.errorMessage = nil
            result.topicId = topic.id
            result.numPartitions = topic.partitionCount
            result.replicationFactor = topic.replicationFactor
            if tellsConfigs {
                var own = [String: String]()
                for (name, value) in InternalTopic(named: topic.name)?.pinnedConfigs ?? [] { own[name] = value }
                for config in asked[topic.name]?.configs ?? [] { own[config.name] = config.value }
                result.configs = configs(own)
            }
            return result
        }
    }

    private static func config(_ config: ResolvedConfig) -> CreateTopicsResponse.CreatableTopicConfigs {
        var answer = CreateTopicsResponse.CreatableTopicConfigs()
        answer.name = config.name
        answer.value = config.isSensitive ? nil : config.value
        answer.configSource = config.source.rawValue
        answer.isSensitive = config.isSensitive
        return answer
    }

    private static func refusal(
        _ name: String, _ error: MetadataError
    ) -> CreateTopicsResponse.CreatableTopicResult {
        var result = CreateTopicsResponse.CreatableTopicResult()
        result.name = name
        result.errorCode = error.code.rawValue
        result.errorMessage = error.message
        return result
    }
}
