import Messages
import Metadata

extension DescribeBalanceResponse {
    func redacted(by redactor: TopicRedactor) -> Self {
        var response: Self = self
        response.obstacles = obstacles.map(redactor.text)
        for (index, move) in moves.enumerated() { response.moves[index].topic = redactor.name(move.topic) }
        response.unmetGoals = unmetGoals.map {
            .init(goal: $0.goal, message: redactor.text($0.message), remedy: redactor.text($0.remedy))
        }
        for (index, finding) in findings.enumerated() {
            response.findings[index].message = redactor.text(finding.message)
            response.findings[index].remedy = redactor.text(finding.remedy)
        }
        return response
    }
}

extension DescribeNodesResponse {
    func redacted(by redactor: TopicRedactor) -> Self {
        var response: Self = self
        response.obstacles = obstacles.map(redactor.text)
        for (index, action) in actions.enumerated() {
            response.actions[index].reason = redactor.text(action.reason)
        }
        for (index, move) in moves.enumerated() {
            response.moves[index].topic = redactor.name(move.topic)
            response.moves[index].task = redactor.text(move.task)
        }
        return response
    }
}
