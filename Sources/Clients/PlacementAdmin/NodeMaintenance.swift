package import Admin
import Client
import Messages
package import Vocabulary

/// Starts and ends one node's maintenance. The controller moves the leaderships; this only waits for that.
package struct NodeMaintenance {
    package enum Start {
        case started(untilMs: Int64)
        case refused([StopCheck.Finding])
    }

    /// What the command does about `can-stop`.
    package enum Check { case strict, acceptingUnavoidable, none }

    private let id: Int32
    private let session: any SurveyConnection

    package init(of id: Int32, _ session: any SurveyConnection) { (self.id, self.session) = (id, session) }

    package func start(forMs durationMs: Int64, check: Check) throws -> Start {
        var request = AlterMaintenanceRequest(nodeId: id, durationMs: durationMs)
        if check != .none {
            let survey = try StopSurvey(session, acceptsUnavoidable: check == .acceptingUnavoidable)
            let obstacles = survey.obstacles(toStopping: [[id]])
            guard obstacles.isEmpty || survey.check.inMaintenance.contains(id) else {
                return .refused(obstacles)
            }
            (request.checksOthers, request.othersInMaintenance) = (true, survey.check.inMaintenance.sorted())
        }
        return .started(untilMs: try send(request).untilMs)
    }

    package func end() throws { _ = try send(AlterMaintenanceRequest(nodeId: id, ends: true)) }

    private func send(_ request: AlterMaintenanceRequest) throws -> AlterMaintenanceResponse {
        let response = try session.call(request)
        try ResourceError.check(response.errorCode, response.errorMessage, "node \(id)")
        return response
    }

    /// - Returns: the partitions that the node still leads.
    package func awaitHandover(withinMs: Int64) throws -> [TopicPartition] {
        try wait(withinMs: withinMs, while: { $0.isr.count > 1 }) { $0.leader.value == id }
    }

    /// - Returns: the partitions that prefer the node, and have another leader. It waits only while the node runs.
    package func awaitReturn(withinMs: Int64) throws -> [TopicPartition] {
        try wait(withinMs: withinMs, while: { _ in session.view.brokers[BrokerID(id)] != nil }) {
            $0.replicas.first == id && $0.leader.value != id
        }
    }

    private func wait(
        withinMs: Int64, while isAwaited: (ClusterView.Partition) -> Bool,
        _ isMisplaced: (ClusterView.Partition) -> Bool
    ) throws -> [TopicPartition] {
        let deadline = session.currentTime.adding(milliseconds: withinMs)
        while true {
            let view = try session.refresh(topics: nil)
            let misplaced = view.sortedTopics.flatMap { view.partitions(of: $0.0) }.filter {
                view[$0].map(isMisplaced) == true
            }
            guard session.currentTime < deadline,
                misplaced.contains(where: { view[$0].map(isAwaited) == true })
            else { return misplaced }
            for _ in 0..<3 { try session.pause() }
        }
    }
}
