import Configuration
import CoreProperties
package import HashTreeCollections
package import Metadata

/// Topics' configurations in the form of an answer.
///
/// A request may name thousands of topics, and most say nothing of their own: what holds for all is worked out once, and
/// shared.
package struct TopicConfigAnswers<Answer> {
    private let configs: EffectiveConfigs
    private let common: [ResolvedConfig]
    private let unlisted: [ResolvedConfig]
    private let plain: [Answer]
    private let commonInSyncMin: ResolvedConfig
    private let answer: (ResolvedConfig) -> Answer

    package init(_ configs: EffectiveConfigs, _ answer: @escaping (ResolvedConfig) -> Answer) {
        common = configs.topic("")  // No topic has this name, and so none has values under it.
        unlisted = configs.catalogues.topic.unlistedNames.map { configs.topic("", $0) }
        plain = common.map(answer)
        commonInSyncMin = configs.topic("", TopicProperties.minInSyncReplicas.name)
        self.answer = answer
        self.configs = configs
    }

    /// All configurations of a topic with these values of its own, by name.
    /// - Parameter inSyncMin: what an unset `min.insync.replicas` means for its replicas.
    package func callAsFunction(_ own: TreeDictionary<String, String>, of topic: String, inSyncMin: Int) -> [Answer] {
        var answers = plain
        // These two defaults depend on the topic.
        for case let config? in [commonInSyncMin.withDefault(String(inSyncMin)), configs.defaultBackup(of: topic)] {
            guard let index = common.firstIndex(where: { $0.name == config.name }), common[index] != config else { continue }
            answers[index] = answer(config)
        }
        if own.isEmpty { return answers }
        for (index, config) in common.enumerated() {
            if let value = own[config.name] {
                answers[index] = answer(config.overridden(by: value, from: .topic))
            }
        }
        for config in unlisted {
            if let value = own[config.name] { answers.append(answer(config.overridden(by: value, from: .topic))) }
        }
        return answers
    }
}
