import BalancePlanner
import Balancing
import BrokerRuntime
import Configuration
import HashTreeCollections
import Metadata
import Partitions
import Replicas
import Vocabulary

/// Drives the executor on the active controller, or on the first healthy broker if that node has no broker role.
///
/// The controller accepts a step only for the current state, so two brokers that briefly both drive it do no harm.
final class Balancer: LoopService {
    /// What plans rely on, apart from sizes.
    private struct Premises: Equatable {
        let scopes: [PlanScope]
        let running: [BrokerID]
        /// Nil while the bucket is lost. A reset changes it.
        let storeMarker: UInt64?
        let configs: TreeDictionary<ConfigResource, ConfigValues>

        init(_ policy: BalancerPolicy) {
            scopes = policy.scopes
            running = policy.image.brokersByID.filter(\.isActive).map(\.id)
            storeMarker = policy.isStoreLost ? nil : policy.image.remote.schedule.marker
            configs = policy.image.configs
        }

        /// Cordons and pins.
        private var relevantConfigs: TreeDictionary<ConfigResource, ConfigValues> {
            configs.filter { $0.key.kind == .broker || $0.value[BalancerProperties.pinned.name] != nil }
        }

        static func == (a: Self, b: Self) -> Bool {
            a.scopes == b.scopes && a.running == b.running && a.storeMarker == b.storeMarker
                && (a.configs == b.configs || a.relevantConfigs == b.relevantConfigs)
        }
    }

    private static let tickMs: Int64 = 500
    /// Sizes change, so a long queue of moves is planned again.
    private static let planLifetimeMs: Int64 = 300_000
    /// A topic that lacks copies does not wait for `balancer.interval.ms`.
    private static let growthIntervalMs: Int64 = 2000
    private static let endedLifetimeMs: Int64 = 600_000
    private static let commandTimeoutMs: Int64 = 5000

    private let loop: ControlEnvironment
    private let surveyor: Surveyor
    private let controller: ControllerClient
    private var executor: MoveExecutor = MoveExecutor()
    private var premises: Premises?
    /// A plan or a command is on its way.
    private var isBusy: Bool = false
    private var seenOffset: Offset = -1
    private var nextTick: Instant
    private var plannedAt: Instant
    private var planningMs: Int64 = 0
    private var tidiedAt: Instant
    private var lastChange: (version: Int64, time: Instant)

    init(loop: ControlEnvironment, surveyor: Surveyor, controller: ControllerClient) {
        (self.loop, self.surveyor, self.controller) = (loop, surveyor, controller)
        (nextTick, plannedAt, tidiedAt, lastChange) = (loop.now, loop.now, loop.now, (0, loop.now))
    }

    private var state: BalancerState { loop.image.balancer }
    private var hasWork: Bool { !state.moves.isEmpty || state.intents.contains(where: \.isRunning) }
    private var intervalMs: Int64 { Int64(loop.configs[BalancerProperties.intervalMs]) }

    private var canGrow: Bool {
        let image = loop.image
        let brokerCount: Int = image.brokers.values.count { $0.isActive && !image.isDraining($0) }
        return brokerCount > 1
            && image.replicaTargets.contains { id, target in
                image.partitions.states(of: id).contains { $0.replicas.count < min(Int(target), brokerCount) }
            }
    }

    /// While it is idle, the loop's maintenance wakes it often enough.
    var nextWake: Instant? { hasWork && !isBusy ? nextTick : nil }

    private var isInCharge: Bool {
        let image = loop.image
        guard loop.phase == .serving, !loop.isStopped else { return false }
        let leader = loop.broker.topology.current().controller
        if image.brokers[leader]?.isActive == true { return leader == loop.nodeID }
        let active = image.brokersByID.filter(\.isActive).map(\.id)
        return leader != .none && (active.first { image.demotions[$0] == nil } ?? active.first) == loop.nodeID
    }

    func advance() {
        guard !isBusy, loop.now >= nextTick || hasWork && seenOffset != loop.imageOffset else { return }
        (seenOffset, nextTick) = (loop.imageOffset, loop.now.adding(milliseconds: Self.tickMs))
        guard isInCharge else {
            (executor, premises) = (MoveExecutor(), nil)
            return
        }
        let policy = surveyor.policy
        let ageMs = loop.now.milliseconds(since: plannedAt)
        if let old = premises.take() {
            let new = Premises(policy)
            if old == new, ageMs < Self.planLifetimeMs { premises = new } else { executor.discardPlans() }
        }
        if let step = executor.step(
            state, automatic: policy.automaticIntent, outcome: { outcome(of: $0, policy) })
        {
            return take(step)
        }
        // The factors bound the share of a core that planning takes in a large cluster.
        let isNeeded = executor.needsPlan(state) && ageMs >= max(Self.tickMs, planningMs)
        let isRoutine =
            policy.automaticIntent != nil && ageMs >= 10 * planningMs
            && (ageMs >= intervalMs || ageMs >= Self.growthIntervalMs && canGrow)
        guard isNeeded || isRoutine else { return tidy() }
        isBusy = true
        surveyor.checkStore { [unowned self] in plan() }
    }

    private func outcome(of move: ReplicaMove, _ policy: BalancerPolicy) -> MoveExecutor.Outcome {
        guard let partition = loop.image.partition(move.partition), partition.targetReplicas == move.to else {
            return .superseded
        }
        if partition.isMoving {
            if partition.leader == .none { return .stalled }
            let isPointless =
                policy.isHopeless(move, partition) || loop.image.isNeedlessRepair(move, partition)
            return isPointless
                ? .hopeless : partition.hasCopiedMove && partition.nextLeader == .none ? .stalled : .copying
        }
        return move.copyingLocally.contains { loop.image.brokers[$0]?.isActive == true }
            ? .copying : .finished
    }

    private func plan() {
        let start = loop.now
        surveyor.survey { model, policy in
            let premises = Premises(policy)
            let silent = model.brokers.filter { $0.directories.isEmpty }
            var scopes = premises.scopes
            // Without a running broker's sizes, evening out would be a guess.
            for index in scopes.indices
            where scopes[index].task == .automatic && silent.contains(where: \.isRunning) {
                scopes[index].lastGoal = .diskCapacity
            }
            let absent = Set(silent.map(\.id)).union(policy.image.demotions.keys).union(
                policy.image.nodes(in: .maintenance)
            ).subtracting(policy.lost)
                .filter { policy.image.balancer[.drain($0)]?.isRunning != true }
            return (
                MoveExecutor.plans(for: scopes, in: model), premises, policy.image.balancer, !absent.isEmpty
            )
        } completion: { [unowned self] plans, premises, state, hasAbsentBrokers in
            executor.adopt(plans, madeIn: state, hasAbsentBrokers: hasAbsentBrokers)
            (self.premises, plannedAt, planningMs) = (premises, loop.now, loop.now.milliseconds(since: start))
            (isBusy, nextTick) = (false, loop.now)
        }
    }

    private func take(_ step: BalancerStep) {
        let (before, image) = (state, loop.image)
        let needless: Int = step.reverted.count { move in
            image.partition(move.partition).map { image.isNeedlessRepair(move, $0) } == true
        }
        submit(.step(step)) { [unowned self] in
            executor.applied(step)
            log(step, after: before, needlessRepairs: needless)
        }
    }

    private func submit(_ command: BalancerCommand, onSuccess: @escaping () -> Void = {}) {
        isBusy = true
        controller.submit(.balancer(command), deadline: loop.now.adding(milliseconds: Self.commandTimeoutMs))
        { [unowned self] outcome in
            isBusy = false
            if case .done = outcome { return onSuccess() }
            // After any other error, the step may have been applied.
            if outcome.error?.code != .invalidUpdateVersion { executor.discardPlans() }
        }
    }

    /// Removes ended intents, and what unregistered nodes have left.
    private func tidy() {
        if lastChange.version != state.version { lastChange = (state.version, loop.now) }
        guard loop.now.milliseconds(since: tidiedAt) >= intervalMs else { return }
        tidiedAt = loop.now
        let voters = loop.broker.quorum.voters.map(\.id)
        for id in state.retired.keys.sorted() where loop.image.node(id) == nil && !voters.contains(id) {
            controller.submit(
                .balancer(.forget(id)), deadline: loop.now.adding(milliseconds: Self.commandTimeoutMs)
            ) { _ in }
        }
        var step = BalancerStep(state)
        step.state.intents.removeAll { !$0.isRunning }
        if step.state != state, loop.now.milliseconds(since: lastChange.time) >= Self.endedLifetimeMs {
            submit(.step(step))
        }
    }

    private func log(_ step: BalancerStep, after before: BalancerState, needlessRepairs: Int) {
        for intent in step.state.intents where intent.phase != before[intent.task]?.phase {
            var fields = [
                ("task", "\(intent.task)"), ("partitions", "\(intent.totalPartitions)"),
                ("bytes", "\(intent.totalBytes)"),
            ]
            if let move = step.started.first(where: { $0.task == intent.task }) {
                fields.append(("goal", move.goal.purpose))
            }
            if let obstacle = intent.obstacles.first { fields.append(("unmet", obstacle)) }
            switch intent.phase {
            case .submitted, .moving: loop.log(.info, "The balancer started a task.", fields)
            case .finished: loop.log(.info, "The balancer finished a task.", fields)
            case .failed: loop.log(.warning, "The balancer cannot finish a task.", fields)
            }
        }
        if needlessRepairs > 0 {
            loop.log(
                .info, "The balancer cancelled repairs because the lost broker has returned.",
                [("partitions", "\(needlessRepairs)")])
        }
        if step.reverted.count > needlessRepairs {
            loop.log(
                .warning,
                "The balancer cancelled moves because of a lost or demoted broker, a lost bucket, or a full or failed log directory.",
                [("partitions", "\(step.reverted.count - needlessRepairs)")])
        }
    }
}
