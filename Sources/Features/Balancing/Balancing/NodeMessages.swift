package import BalancePlanner
import HashTreeCollections
package import Messages
import Metadata
package import Vocabulary

extension DescribeNodesResponse {
    /// The totals count the others too.
    package static let movesMax: Int = 1000

    /// The nodes and the automatic actions, without a plan.
    package init(_ policy: BalancerPolicy, voters: [BrokerID]) {
        let image = policy.image
        self.init()
        (mode, pauseReason) = (policy.mode, policy.mode == "off" ? nil : policy.pause?.reason)
        nodes = Set(image.nodesByID.map(\.id) + image.nodes.marks.keys + voters).sorted().map { id in
            let (node, state) = (image.node(id), policy.state(of: id))
            let mark = image.nodes.marks[id].flatMap { state == .active || state == .draining ? nil : $0 }
            return DescribedNode(
                nodeId: id.value, state: state.rawValue, sinceMs: mark?.since.milliseconds ?? -1,
                untilMs: mark?.until.milliseconds ?? -1, rack: node?.rack, isRunning: node?.isFenced == false,
                isBroker: image.brokers[id] != nil, isVoter: voters.contains(id),
                mayVote: voters.contains(id) || node?.isFenced == false && image.nodes.offers[id] != nil)
        }
        actions = image.nodes.actions.map {
            DescribedAction(
                timeMs: $0.time.milliseconds, code: $0.code, nodeId: $0.node.value, partitions: $0.partitions,
                reason: $0.reason)
        }
    }

    /// The moves in progress, and then those that would follow now.
    package mutating func addPlan(for model: ClusterModel, _ policy: BalancerPolicy) {
        let (scopes, started) = (policy.scopes, policy.image.balancer.moves)
        let byTask = MoveExecutor.plans(for: scopes, in: model)
        let plans: [BalancePlan] = scopes.compactMap { byTask[$0.task] }
        let all: [ReplicaMove] = started + plans.flatMap(\.moves)
        (totalMoves, totalBytes) = (Int32(clamping: all.count), all.reduce(0) { $0 + $1.bytes })
        obstacles = plans.flatMap(\.unmet).map(\.line)
        moves = all.prefix(Self.movesMax).enumerated().map { index, move in
            DescribedMove(
                topic: move.partition.topic, partition: move.partition.partition,
                oldReplicas: move.from.map(\.value),
                newReplicas: move.to.map(\.value), bytes: move.bytes, task: move.task.description,
                reason: "to " + move.goal.purpose, hasStarted: index < started.count)
        }
    }

    package mutating func addPlan(of other: DescribeNodesResponse) {
        (totalMoves, totalBytes, moves, obstacles) = (
            other.totalMoves, other.totalBytes, other.moves, other.obstacles
        )
    }
}
