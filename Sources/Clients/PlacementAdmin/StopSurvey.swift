package import Admin
import Vocabulary

/// One look at the cluster for `cluster can-stop`.
package struct StopSurvey {
    package let check: StopCheck
    private let hiddenTopics: Set<String>

    package init(_ session: any SurveyConnection, acceptsUnavoidable: Bool) throws {
        let start: Instant = session.currentTime
        let survey = try StatusSurvey(session, for: .stop)
        var facts = survey.facts
        if facts.quorum != nil {
            facts.quorum = try StopCheck.quorum(confirmedSince: start, through: session) {
                try session.describeQuorum(withinMs: StatusSurvey.quorumMs)?.partition
            }
        }
        check = StopCheck(facts, acceptsUnavoidable: acceptsUnavoidable)
        hiddenTopics = survey.hiddenTopics
    }

    /// Empty if the groups can stop one after the other, and the nodes of each group together.
    package func obstacles(toStopping groups: [Set<Int32>]) -> [StopCheck.Finding] {
        var found = StopCheck.obstacles(hidden: hiddenTopics)
        for ids in groups { found += check.obstacles(toStopping: ids).filter { !found.contains($0) } }
        return found
    }
}
