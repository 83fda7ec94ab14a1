import BrokerRuntime
import Metadata
import Vocabulary

/// Creates the topics of `KAFKA_CREATE_TOPICS` at each start. One that needs more brokers waits for them.
package final class InitialTopics {
    private static let timeoutMs: Int64 = 5000

    private let loop: ControlEnvironment
    private let controller: ControllerClient
    private var pending: [NewTopic]
    private var isSubmitted: Bool = false
    private var waiting: RepeatedLine = RepeatedLine()

    package init(loop: ControlEnvironment, controller: ControllerClient) {
        (self.loop, self.controller) = (loop, controller)
        pending = loop.broker.config.isControllerOnly ? [] : loop.broker.config.initialTopics
    }

    /// Such a topic must not be created automatically, with other settings.
    package func isPending(_ name: String) -> Bool { pending.contains { $0.name == name } }

    /// - Parameter completion: called after one attempt.
    @_optimize(none)
    package func create(completion: @escaping () -> Void = {}) {
        guard !pending.isEmpty, !isSubmitted else { return completion() }
        isSubmitted = true
        let deadline = loop.now.adding(milliseconds: Self.timeoutMs)
        controller.submit(.createTopics(pending, validateOnly: false), deadline: deadline) { [self] outcome in
            isSubmitted = false
            var reason = outcome.error?.message ?? "The request timed out."
            if case .done(.topicsCreated(let results)) = outcome {
                for result in results {
                    if let error = result.error, error.code == .invalidReplicationFactor {
                        reason = error.message
                    } else {
                        finish(result.name, result.error)
                    }
                }
            }
            if !pending.isEmpty, waiting.occurred(at: loop.now) != nil {
                loop.log(
                    .warning, "Topics of KAFKA_CREATE_TOPICS cannot be created yet.",
                    [("topics", pending.map(\.name).joined(separator: ",")), ("reason", reason)])
            }
            completion()
        }
    }

    @_optimize(none)
    private func finish(_ name: String, _ error: MetadataError?) {
        guard let index = pending.firstIndex(where: { $0.name == name }) else { return }
        let wanted = pending.remove(at: index)
        if let error, error.code != .topicAlreadyExists {
            loop.log(
                .error, "Failed to create a topic of KAFKA_CREATE_TOPICS.",
                [("topic", name), ("reason", error.message)])
        } else if let count = loop.image.topic(named: name)?.partitionCount, count < wanted.partitionCount {
            loop.log(
                .warning, "A topic of KAFKA_CREATE_TOPICS already exists with fewer partitions.",
                [("topic", name), ("partitions", "\(count)")])
        }
    }
}
