import Admin
import BalancePlanner
import Balancing
import Client
import Messages
import Metadata
import Vocabulary

/// Runs the planner and the executor over Kafka's admin APIs, for a cluster without a balancer of its own.
final class ClientDrivenJob: BalanceJob {
    /// Before the next plan, the brokers get this long to learn of the last moves.
    private static let settleMs: Int64 = 500

    let runsInCluster: Bool = false
    let wasRunning: Bool = false
    private let task: BalanceTask
    private let survey: ClusterSurvey
    private let connection: any AdminConnection
    private var executor: MoveExecutor = MoveExecutor()
    private var state: BalancerState = BalancerState()
    private var nextPlan: Instant
    /// The values to restore.
    private var throttles: [MoveOperations.Throttle] = []
    private var throttledTopics: Set<String> = []

    private var operations: MoveOperations { MoveOperations(connection) }

    init(_ intent: BalanceIntent, _ connection: any AdminConnection, image: (() -> ClusterImage)?) {
        (task, self.connection, nextPlan) = (intent.task, connection, connection.currentTime)
        survey = ClusterSurvey(connection: connection, image: image)
        state.intents = [intent]
    }

    func preview() throws -> BalancePlan { BalancePlan(try survey.model(), PlanScope(task)) }

    func start() throws {
        let plan = try preview()
        try throttle(
            Set(plan.moves.filter { $0.bytes > 0 }.map(\.partition.topic)).subtracting(throttledTopics))
        executor.adopt([task: plan], madeIn: state, hasAbsentBrokers: false)
        nextPlan = connection.currentTime.adding(milliseconds: Self.settleMs)
    }

    func poll() throws -> BalanceIntent? {
        if executor.needsPlan(state), connection.currentTime >= nextPlan { try start() }
        let ongoing = try survey.reassignments()
        let copying = try survey.copyingLocally(among: Set(state.moves.flatMap(\.copyingLocally)))
        let step = executor.step(state) { move in
            if let current = ongoing[move.partition] {
                return Set(current.target) == Set(move.to) ? .copying : .superseded
            }
            return copying.isDisjoint(with: move.copyingLocally) ? .finished : .copying
        }
        guard let step else { return state[task] }
        let started = step.started.filter { ongoing[$0.partition] == nil || $0.redirects }
        try operations.electPreferredLeaders(of: step.finished.map(\.partition))
        if !started.isEmpty { try operations.start(started) }
        executor.applied(step)
        state = step.state
        state.moves += started
        nextPlan = connection.currentTime.adding(milliseconds: Self.settleMs)
        return state[task]
    }

    func release(through connection: any AdminConnection) throws -> [String] {
        try MoveOperations(connection).restore(throttles)
    }

    private func throttle(_ topics: Set<String>) throws {
        guard let rate = state[task]?.bytesPerSecond, !topics.isEmpty else { return }
        let new = try operations.throttles(of: topics.sorted()).filter { throttles.isEmpty || !$0.isBroker }
        throttles += new
        throttledTopics.formUnion(topics)
        try operations.limit(new, toBytesPerSecond: rate)
    }
}
