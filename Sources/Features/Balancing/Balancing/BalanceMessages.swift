package import BalancePlanner
package import Configuration
import CoreProperties
package import Messages
package import Metadata
import Vocabulary

extension DescribeLoadResponse {
    /// A report without directories.
    /// - Parameter value: of one of the broker's properties.
    package init(limits value: (Setting<Int64>) -> Int64) {
        let limits = [
            LogProperties.dirMinFreeBytes, LogProperties.dirThrottleFreeBytes, LogProperties.journalMaxBytes,
        ]
        .map { min(value($0), .max / 4) }
        self.init(minFreeBytes: limits[0], reservedBytes: max(0, limits[1] - limits[0]) + limits[2])
    }
}

extension DescribeBalanceResponse {
    package mutating func describe(_ intent: BalanceIntent) {
        (phase, obstacles) = (intent.phase.rawValue, intent.obstacles)
        (movedPartitions, movedBytes) = (intent.movedPartitions, intent.movedBytes)
        (totalPartitions, totalBytes) = (intent.totalPartitions, intent.totalBytes)
    }

    /// The intent with the described progress. Nil if the balancer does not have it.
    package func progress(of submitted: BalanceIntent) -> BalanceIntent? {
        guard let phase = BalanceIntent.Phase(rawValue: phase) else { return nil }
        var intent = submitted
        (intent.phase, intent.obstacles) = (phase, obstacles)
        (intent.movedPartitions, intent.movedBytes) = (movedPartitions, movedBytes)
        (intent.totalPartitions, intent.totalBytes) = (totalPartitions, totalBytes)
        return intent
    }

    package mutating func describe(_ plan: BalancePlan) {
        copiesTieredData = plan.copiesTieredData
        unmetGoals = plan.unmet.map { .init(goal: $0.goal.rawValue, message: $0.message, remedy: $0.remedy) }
        moves = plan.moves.map { move in
            PlannedMove(
                topic: move.partition.topic, partition: move.partition.partition,
                oldReplicas: move.from.map(\.value),
                newReplicas: move.to.map(\.value), bytes: move.bytes, goal: move.goal.rawValue,
                directories: move.directories.sorted { $0.key < $1.key }.map {
                    .init(brokerId: $0.key.value, path: $0.value)
                })
        }
    }

    package var plan: BalancePlan {
        // A goal of a later release counts as the least urgent.
        func goal(_ number: Int8) -> BalanceGoal { BalanceGoal(rawValue: number) ?? .leaderTraffic }
        var plan = BalancePlan()
        plan.copiesTieredData = copiesTieredData
        plan.unmet = unmetGoals.map { UnmetGoal(goal($0.goal), $0.message, remedy: $0.remedy) }
        plan.moves = moves.map { described in
            var move = ReplicaMove(
                TopicPartition(topic: described.topic, partition: described.partition),
                from: described.oldReplicas.map { BrokerID($0) },
                to: described.newReplicas.map { BrokerID($0) },
                bytes: described.bytes, goal: goal(described.goal))
            for directory in described.directories {
                move.directories[BrokerID(directory.brokerId)] = directory.path
            }
            return move
        }
        return plan
    }
}
