package import Admin
import Client
import Messages
import Vocabulary

/// One look at the cluster for `cluster can-stop`.
package struct StopSurvey {
    package let check: StopCheck
    private let hiddenTopics: Set<String>

    package init(_ session: any SurveyConnection, acceptsUnavoidable: Bool) throws {
        // First, so that the survey shows the result of a move that ends in between.
        let request = AdminRequests.listReassignments()
        let results = try session.callEach(request, to: [.any], withinMs: StatusSurvey.quorumMs)
        var listed = try? results[0].get()
        let survey = try StatusSurvey(session, for: .stop)
        var facts = survey.facts
        if facts.quorum != nil {
            if listed == nil, !facts.isQuorumOnly { listed = try session.call(request, to: .any) }
            facts.quorum = try StopCheck.confirmedQuorum(through: session) {
                try session.describeQuorum(withinMs: StatusSurvey.quorumMs)?.partition
            }
        }
        check = StopCheck(facts, moves: Self.moves(in: listed), acceptsUnavoidable: acceptsUnavoidable)
        hiddenTopics = survey.hiddenTopics
    }

    private static func moves(in response: ListPartitionReassignmentsResponse?) -> [TopicPartition: StopCheck
        .Move]
    {
        var moves: [TopicPartition: StopCheck.Move] = [:]
        for topic in response?.topics ?? [] {
            for move in topic.partitions {
                moves[TopicPartition(topic: topic.name, partition: move.partitionIndex)] =
                    (move.replicas.filter { !move.removingReplicas.contains($0) }, move.addingReplicas)
            }
        }
        return moves
    }

    /// Empty if the groups can stop one after the other, and the nodes of each group together.
    package func obstacles(toStopping groups: [Set<Int32>]) -> [StopCheck.Finding] {
        var found = StopCheck.obstacles(hiddenCount: hiddenTopics.count)
        for ids in groups { found += check.obstacles(toStopping: ids).filter { !found.contains($0) } }
        return found
    }
}
