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
        let moves = try Self.moves(session)
        let survey = try StatusSurvey(session, for: .stop)
        var facts = survey.facts
        if facts.quorum != nil {
            facts.quorum = try StopCheck.quorum(confirmedSince: start, through: session) {
                try session.describeQuorum(withinMs: StatusSurvey.quorumMs)?.partition
            }
        }
        check = StopCheck(facts, moves: moves, acceptsUnavoidable: acceptsUnavoidable)
        hiddenTopics = survey.hiddenTopics
    }

    /// Empty if the broker refuses or stalls, which the survey then finds too.
    private static func moves(_ session: any SurveyConnection) throws -> [TopicPartition: StopCheck.Move] {
        var moves: [TopicPartition: StopCheck.Move] = [:]
        let results = try session.callEach(
            AdminRequests.listReassignments(), to: [.any], withinMs: StatusSurvey.quorumMs)
        for topic in (try? results[0].get())?.topics ?? [] {
            for move in topic.partitions {
                moves[TopicPartition(topic: topic.name, partition: move.partitionIndex)] =
                    (move.replicas.filter { !move.removingReplicas.contains($0) }, move.addingReplicas)
            }
        }
        return moves
    }

    /// Empty if the groups can stop one after the other, and the nodes of each group together.
    package func obstacles(toStopping groups: [Set<Int32>]) -> [StopCheck.Finding] {
        var found = StopCheck.obstacles(hidden: hiddenTopics)
        for ids in groups { found += check.obstacles(toStopping: ids).filter { !found.contains($0) } }
        return found
    }
}
