import ArgumentParser
import Vocabulary

/// `needletail topic`: what topics there are, and changing that.
struct TopicCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "topic",
        abstract: "Manage topics, their replicas and their leaders.",
        discussion: """
            Examples:
              needletail topic create orders --partitions 6 --config retention.ms=1d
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
            TopicTrim.self, TopicRestoreCommand.self, TopicDisableTiering.self, TopicReassign.self, TopicElect.self,
        ])
}
