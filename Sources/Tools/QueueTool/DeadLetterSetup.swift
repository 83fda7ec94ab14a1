import Admin
import Client
import ClientRuntime
import CommandSupport
import Configuration
import CoreProperties
import Messages
import Metadata
import Shares
import Vocabulary

/// Creates a share group's dead-letter topic.
struct DeadLetterSetup {
    let topic: String

    init(group: String, topic: String? = nil) { self.topic = topic ?? group + ".dead" }

    /// The group settings that copy failed tasks there.
    var groupSettings: [(name: String, value: String)] {
        [(QueueProperties.deadLetterTopic.name, topic), (QueueProperties.copiesDeadRecords.name, "true")]
    }

    /// A dead task must stay recoverable, so no retention deletes it.
    static let topicConfigs: [(name: String, value: String)] = [
        (TopicProperties.acceptsDeadLetters.name, "true"), ("cleanup.policy", "delete"),
        ("retention.ms", "-1"), ("retention.bytes", "-1"),
    ]

    /// Keeps an existing topic if it can take the letters.
    /// - Parameter source: the queue's topic, whose tiering the letters get, and at least its replicas.
    /// - Returns: the reason why the group cannot use the topic.
    func create(for source: String, _ queues: QueueSession) throws -> String? {
        if let problem = ShareConfig.problem(ofName: topic, prefix: "") { return problem }
        let partitions = try queues.session.refresh(topics: [source]).topics[source]?
            .partitions
        let factor = partitions?.map(\.replicas.count).min().map { Int16(clamping: $0) } ?? -1
        var configs: [(name: String, value: String)] = Self.topicConfigs
        let tiering = "remote.storage.enable"
        if partitions?.isEmpty == false, let value = try queues.topicSetting(tiering, of: source) {
            configs.append((tiering, value))
        }
        let created = try queues.session.createTopic(
            topic, partitions: 1, replicasAtLeast: factor, configs: configs, validateOnly: false)
        guard let result = created else { return "the broker's response names no topic" }
        switch ErrorCode.of(result.errorCode) {
        case .none: return nil
        case .topicAlreadyExists:
            if let problem = try queues.problem(ofDeadLetterTopic: topic, reading: [source]) {
                return problem
            }
            try removeInheritedLimits(queues)
            return nil
        case let code: return topicProblem(topic, code, result.errorMessage)
        }
    }

    /// A limit that was set on the topic itself stays.
    private func removeInheritedLimits(_ queues: QueueSession) throws {
        let request: DescribeConfigsRequest = AdminRequests.describeTopicConfigs(
            [topic], keys: ["retention.ms", "retention.bytes"])
        let limits: [(name: String, value: String)] = try queues.session.call(request).results.flatMap(
            \.configs
        )
        .filter { $0.configSource != ConfigSource.topic.rawValue && $0.value != "-1" }.map { ($0.name, "-1") }
        if limits.isEmpty { return }
        let response: IncrementalAlterConfigsResponse = try queues.session.call(
            AdminRequests.alterTopicConfigs(topic, set: limits, delete: []))
        if response.responses.contains(where: { $0.errorCode != 0 }) {
            complain(
                "warning: retention deletes the dead tasks in \(topic); to keep them, set its retention.ms and retention.bytes to -1"
            )
        }
    }
}
