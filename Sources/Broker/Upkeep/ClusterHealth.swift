import HashTreeCollections
import Loops
import Metadata
import Partitions
import Vocabulary

/// How the cluster's partitions fare, in numbers that an operator looks at first.
extension ControlLoop {
    /// Counted anew only when the metadata have changed, and not more often than the numbers are published.
    func healthNow() -> ClusterHealth {
        // Readiness latches even if nobody polls /ready.
        if isUp { broker.readiness.update(image, now: self.now.instant) }
        if health.offset != imageOffset {
            var new = ClusterHealth()
            var inSyncMins = [UUID128: Int]()
            for (key, state) in image.partitions {
                count(state, in: &new)
                if state.isr.count >= state.replicas.count { continue }
                let inSyncMin = inSyncMins[key.topic] ?? topicConfigs.config(of: image.topics[key.topic]?.name ?? "", in: image).minInSyncReplicas
                inSyncMins[key.topic] = inSyncMin
                if state.isr.count < min(state.requiredInSync(inSyncMin), state.replicas.count) { new.underMinISR += 1 }
            }
            health = (imageOffset, new)
        }
        var now = health.health
        now.activeBrokers = image.brokers.values.count { $0.isActive }
        now.fencedBrokers = image.brokers.count - now.activeBrokers
        let controller = broker.topology.current().controller
        (now.isController, now.hasController) = (controller == broker.config.nodeID, controller != .none)
        return now
    }

    private func count(_ state: PartitionState, in health: inout ClusterHealth) {
        if state.leader == .none { health.leaderless += 1 }
        if state.isMoving { health.moving += 1 }
        if state.isr.count < state.replicas.count { health.underReplicated += 1 }
    }

    /// Says what the loss of a broker means, once.
    func reportLost(_ id: BrokerID) {
        guard id != broker.config.nodeID, startup == nil else { return }
        var touched = ClusterHealth()
        for state in image.partitions.values where state.replicas.contains(id) { count(state, in: &touched) }
        log(
            .warning, "A broker was fenced because it stopped or is unreachable.",
            [
                ("broker.id", "\(id)"), ("partitions.without.leader", String(touched.leaderless)),
                ("partitions.under.replicated", String(touched.underReplicated)),
            ])
    }

    /// Counts what the records change. To be called before the image has them.
    func countChanges(_ records: [MetadataRecord]) {
        for case .partitionChanged(let key, let change) in records {
            if let leader = change.leader, leader != .none { partitionChanges.elections += 1 }
            if change.isUncleanElection { partitionChanges.uncleanElections += 1 }
            guard let isr = change.isr, let before = image.partitions[key]?.isr else { continue }
            if isr.count < before.count { partitionChanges.isrShrinks += 1 }
            if isr.count > before.count { partitionChanges.isrExpands += 1 }
        }
    }
}
