package import BalancePlanner
package import Metadata
import Vocabulary

/// Turns intents into moves, a few at a time. A broker drives it on the replicated state, and a client drives it on a
/// state of its own if the cluster has no balancer.
///
/// It keeps only the plans, so a successor can plan again and continue. A step changes nothing here until `applied`.
package struct MoveExecutor {
    /// What has become of a move in progress.
    package enum Outcome {
        case copying, finished
        /// Another tool has changed the reassignment, or the topic is deleted.
        case superseded
        /// It cannot finish, or is no longer needed.
        case hopeless
        /// The partition has no leader to copy from, or waits for replicas that stay.
        case stalled
    }

    private struct Queue {
        var moves: ArraySlice<ReplicaMove>
        let unmet: [UnmetGoal]
        /// The plan found nothing more to do, and nothing to wait for.
        let isFinal: Bool
    }

    private struct Attempts {
        /// The plans whose moves have all been tried.
        var total: Int = 0
        var sinceProgress: Int = 0
    }

    package static let parallelMax: Int = BalancerState.movesMax / 2
    /// Under changing load each plan may find something, so a rebalance ends after so many.
    private static let rebalancePlansMax: Int = 4
    private static let fruitlessPlansMax: Int = 5
    private static let obstaclesMax: Int = 5

    private var queues: [BalanceTask: Queue] = [:]
    private var attempts: [BalanceTask: Attempts] = [:]

    package init() {}

    /// Plans each task as if the moves of those before it had begun, so that together they overfill no disk.
    package static func plans(for scopes: [PlanScope], in model: ClusterModel) -> [BalanceTask: BalancePlan] {
        var (model, plans) = (model, [BalanceTask: BalancePlan]())
        // A partition that has lost a replica must not wait in the queue of a slow command.
        if scopes.count > 1, var scope = scopes.first(where: { $0.task == .automatic }) {
            scope.leaving = scope.leaving.filter { id in !scopes.contains { $0.task == .drain(id) } }
            scope.lastGoal = .replicaCount
            if case let repair = BalancePlan(model, scope), !repair.moves.isEmpty {
                plans[.automatic] = repair
                model.begin(repair.moves)
            }
        }
        for scope in scopes where plans[scope.task] == nil {
            var plan = BalancePlan(model, scope)
            // A move that has not begun cannot be redirected, so the later task waits for it.
            let taken = Set(plans.values.flatMap(\.moves).map(\.partition))
            plan.moves.removeAll { taken.contains($0.partition) }
            plans[scope.task] = plan
            if plans.count < scopes.count { model.begin(plan.moves) }
        }
        return plans
    }

    package func needsPlan(_ state: BalancerState) -> Bool {
        state.intents.contains { intent in
            intent.isRunning
                && queues[intent.task].map {
                    $0.moves.isEmpty && !state.moves.contains { $0.task == intent.task }
                } ?? true
        }
    }

    /// - Parameters:
    ///   - state: as it was when planning began.
    ///   - hasAbsentBrokers: a replica that has no place now may get one when they return.
    package mutating func adopt(
        _ plans: [BalanceTask: BalancePlan], madeIn state: BalancerState, hasAbsentBrokers: Bool
    ) {
        queues = [:]
        attempts = attempts.filter { state[$0.key]?.phase == .moving }
        for (task, plan) in plans {
            let isEnough = !task.mustMeetGoals && attempts[task]?.total ?? 0 >= Self.rebalancePlansMax
            let moves = isEnough ? plan.moves.filter { $0.goal <= .racks } : plan.moves
            let waits =
                plan.mustWait || state.moves.contains { $0.task == task }
                || hasAbsentBrokers && task.mustMeetGoals && !plan.unmet.isEmpty
            queues[task] = Queue(moves: moves[...], unmet: plan.unmet, isFinal: moves.isEmpty && !waits)
        }
    }

    /// Call when something that the plans relied on has changed.
    package mutating func discardPlans() { queues = [:] }

    /// - Parameter automatic: the limits for moves without a command. Nil if none may start.
    /// - Returns: nil if there is nothing to do.
    package func step(
        _ state: BalancerState, automatic: BalanceIntent? = nil, outcome: (ReplicaMove) -> Outcome
    ) -> BalancerStep? {
        var step = BalancerStep(state)
        step.state.moves = []
        // These must not keep other partitions from moving.
        var stalled: [BalanceTask: Int] = [:]
        for move in state.moves {
            switch outcome(move) {
            case .copying: step.state.moves.append(move)
            case .finished: step.finished.append(move)
            case .hopeless: step.reverted.append(move)
            case .stalled:
                step.state.moves.append(move)
                stalled[move.task, default: 0] += 1
            case .superseded: break
            }
        }
        var intents = state.intents
        if let automatic, state[.automatic]?.isRunning != true, queues[.automatic]?.moves.isEmpty == false {
            intents = intents.filter { $0.task != .automatic } + [automatic]
        }
        for index in intents.indices where intents[index].isRunning {
            var queue = queues[intents[index].task]
            if intents[index].task == .automatic, let automatic {
                (intents[index].bytesPerSecond, intents[index].parallel) = (
                    automatic.bytesPerSecond, automatic.parallel
                )
            } else if intents[index].task == .automatic {
                queue = Queue(moves: [], unmet: [], isFinal: true)
            }
            advance(&intents[index], queue, stalled: stalled[intents[index].task] ?? 0, in: &step)
        }
        step.state.intents = intents
        return step == BalancerStep(state) ? nil : step
    }

    private func advance(
        _ intent: inout BalanceIntent, _ queue: Queue?, stalled: Int, in step: inout BalancerStep
    ) {
        let task = intent.task
        for move in step.finished where move.task == task {
            intent.movedPartitions += 1
            intent.movedBytes += move.bytes
        }
        guard let queue else { return }
        let active = step.state.moves.filter { $0.task == task }
        intent.totalPartitions = intent.movedPartitions + Int32(active.count + queue.moves.count)
        intent.totalBytes = [active[...], queue.moves].joined().reduce(intent.movedBytes) { $0 + $1.bytes }
        (intent.phase, intent.obstacles) = (.moving, queue.unmet.prefix(Self.obstaclesMax).map(\.line))
        if active.isEmpty, queue.isFinal {
            intent.phase = task.mustMeetGoals && !queue.unmet.isEmpty ? .failed : .finished
        } else if active.isEmpty, !queue.moves.isEmpty,
            attempts[task]?.sinceProgress ?? 0 >= Self.fruitlessPlansMax
        {
            intent.phase = .failed
            intent.obstacles = [
                "the planned moves were repeatedly refused or undone; run 'needletail cluster status'"
            ]
        } else {
            var free = BalancerState.movesMax - step.state.moves.count - step.started.count
            // A command's stalled moves leave room for repairs.
            if task != .automatic { free = min(free, Self.parallelMax - active.count) }
            step.started += queue.moves.prefix(
                max(0, min(free, min(Int(intent.parallel), Self.parallelMax) - (active.count - stalled))))
        }
    }

    /// Call when the cluster has accepted a step, before the next plan is adopted.
    package mutating func applied(_ step: BalancerStep) {
        for move in step.finished {
            // The controller restores the replication factor of an internal topic, so that task could run for ever.
            if case .replicationFactor = move.task { continue }
            attempts[move.task]?.sinceProgress = 0
        }
        for task in step.started.map(\.task) {
            guard queues[task]?.moves.popFirst() != nil, queues[task]?.moves.isEmpty == true else { continue }
            attempts[task, default: Attempts()].total += 1
            attempts[task, default: Attempts()].sinceProgress += 1
        }
        queues = queues.filter { step.state[$0.key]?.isRunning == true }
    }
}

extension BalanceTask {
    /// The others do what they can.
    package var mustMeetGoals: Bool { self != .automatic && self != .rebalance }
}
