package import Admin
import Client
import Messages
import Vocabulary

/// One look at the cluster for `cluster can-stop`.
package struct StopSurvey {
    package let check: StopCheck
    private let hiddenTopics: Set<String>

    package init(_ session: any SurveyConnection, acceptsUnavoidable: Bool) throws {
        let start: Instant = session.currentTime
        // First, so that the survey shows the result of a move that ends in between.
        let targets = try Self.targets(session)
        let survey = try StatusSurvey(session, for: .stop)
        var facts = survey.facts
        if facts.quorum != nil {
            facts.quorum = try StopCheck.quorum(confirmedSince: start, through: session) {
                try session.describeQuorum(withinMs: StatusSurvey.quorumMs)?.partition
            }
        }
        check = StopCheck(facts, targets: targets, acceptsUnavoidable: acceptsUnavoidable)
        hiddenTopics = survey.hiddenTopics
    }

    /// Empty if the broker refuses or stalls, which the survey then finds too.
    private static func targets(_ session: any SurveyConnection) throws -> [TopicPartition: [Int32]] {
        var targets: [TopicPartition: [Int32]] = [:]
        let results = try session.callEach(
            AdminRequests.listReassignments(), to: [.any], withinMs: StatusSurvey.quorumMs)
        for topic in (try? results[0].get())?.topics ?? [] {
            for move in topic.partitions {
                targets[TopicPartition(topic: topic.name, partition: move.partitionIndex)] =
                    move.replicas.filter { !move.removingReplicas.contains($0) }
            }
        }
        return targets
    }

    /// Empty if the groups can stop one after the other, and the nodes of each group together.
    package func obstacles(toStopping groups: [Set<Int32>]) -> [StopCheck.Finding] {
        var found = StopCheck.obstacles(hidden: hiddenTopics)
        for ids in groups { found += check.obstacles(toStopping: ids).filter { !found.contains($0) } }
        return found
    }
}
