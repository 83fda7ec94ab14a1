/// What an operator does to a running cluster on purpose.
package enum OperatorAction: String, CaseIterable, Sendable {
    case reassign, moveLog, elect, trim, grow, alterConfig, switchTiering
    case drain, rebalance, status
    /// Deletes a topic and creates it again.
    case recreate
    /// The bucket is lost, and the operator gives up what only it held.
    case resetBucket
    /// `topic restore --as`, `cluster restore --verify` and `topic disable-tiering`.
    case restoreTopic, verifyPoint, disableTiering
    /// `mirror` and `mirror promote` to a second cluster, and `queue redrive`.
    case mirror, promote, redrive
    /// `cluster can-stop`, and `topic delete` of a topic with deletion protection.
    case canStop, deleteProtected
    case maintenance, apply

    /// It can change the leader, the ISR or the epoch of an existing partition.
    var changesPartitions: Bool {
        [
            .reassign, .moveLog, .elect, .switchTiering, .drain, .rebalance, .resetBucket, .disableTiering,
            .maintenance,
        ].contains(self)
    }

    /// `CommandRunner` performs it, in several requests. `TopicOperator` performs the others.
    var isCommand: Bool {
        ![.reassign, .moveLog, .elect, .trim, .grow, .alterConfig, .switchTiering].contains(self)
    }
}
