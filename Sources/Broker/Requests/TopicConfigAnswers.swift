import Configuration
package import HashTreeCollections
package import Metadata

/// Topics' configurations in the form of an answer.
///
/// A request may name thousands of topics, and most say nothing of their own: what holds for all is worked out once, and
/// shared.
package struct TopicConfigAnswers<Answer> {
    private let common: [ResolvedConfig]
    private let unlisted: [ResolvedConfig]
    private let plain: [Answer]
    private let answer: (ResolvedConfig) -> Answer

    package init(_ configs: EffectiveConfigs, _ answer: @escaping (ResolvedConfig) -> Answer) {
        common = configs.topic("")  // No topic has this name, and so none has values under it.
        unlisted = configs.catalogues.topic.unlistedNames.map { configs.topic("", $0) }
        plain = common.map(answer)
        self.answer = answer
    }

    /// All configurations of a topic with these values of its own, by name.
    package func callAsFunction(_ own: TreeDictionary<String, String>) -> [Answer] {
        own.isEmpty ? plain : overridden { own[$0] }
    }

    package func callAsFunction(_ own: [String: String]) -> [Answer] {
        own.isEmpty ? plain : overridden { own[$0] }
    }

    private func overridden(by own: (String) -> String?) -> [Answer] {
        var answers = plain
        for (index, config) in common.enumerated() {
            if let value = own(config.name) {
                answers[index] = answer(config.overridden(by: value, from: .topic))
            }
        }
        for config in unlisted {
            if let value = own(config.name) { answers.append(answer(config.overridden(by: value, from: .topic))) }
        }
        return answers
    }
}
