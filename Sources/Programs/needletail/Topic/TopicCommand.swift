import ArgumentParser
import Client
import Vocabulary

/// `needletail topic`: what topics there are, and changing that.
struct TopicCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "topic",
        abstract: "Manage topics, their replicas and their leaders.",
        discussion: """
            Examples:
              needletail topic create orders --partitions 6 --config retention.ms=86400000
              needletail topic list
              needletail topic describe orders
              needletail topic alter orders --config cleanup.policy=compact
              needletail topic alter orders --partitions 12
              needletail topic reassign orders --replicas 2,3,4 --wait
              needletail topic trim orders --before ago:7d --dry-run
              needletail topic delete orders
            """,
        subcommands: [
            TopicCreate.self, TopicList.self, TopicDescribe.self, TopicAlter.self, TopicDelete.self,
            TopicTrim.self, TopicReassign.self, TopicElect.self,
        ])
}

/// What went wrong with a topic, and what can be done about it where that is not plain.
func topicProblem(_ name: String, _ code: ErrorCode, _ message: String?) -> String {
    switch code {
    case .unknownTopicOrPartition: "topic \(name) does not exist; run 'needletail topic list' to list the topics"
    case .topicAlreadyExists: "topic \(name) already exists; use 'needletail topic alter' to change it"
    default: "topic \(name): \(brokerProblem(code, message))"
    }
}

/// `name=value`, as in `--config`.
struct ConfigPair: ExpressibleByArgument {
    let name: String
    let value: String

    init?(argument: String) {
        let parts = argument.exact.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, !parts[0].isEmpty else { return nil }
        (name, value) = (parts[0], parts[1])
    }
}
