import Configuration
import CoreProperties
import HashTreeCollections
package import Vocabulary

/// Where a node is in its life cycle: the operator's intent, or the controller's conclusion.
///
///     active <--> maintenance
///      |  ^
///      v  |
///     draining, lost --> retired
///
/// Fencing and demotion are quick observations, and change no state.
package enum NodeState: String, Sendable {
    case active
    /// It leads only what no other broker can. It keeps its replicas and its vote while it is stopped.
    case maintenance
    /// It is cordoned or being drained, and gets no new replicas.
    case draining
    /// It has been away for `balancer.broker.timeout.ms`. The automatic modes replace its replicas and its vote.
    case lost
    /// It is not registered.
    case retired
}

extension ClusterImage {
    package func state(ofNode id: BrokerID) -> NodeState {
        guard let node = node(id) else { return .retired }
        switch nodes.marks[id]?.kind {
        case .maintenance: return .maintenance
        case .lost where !node.isActive: return .lost
        default: return isDraining(node) ? .draining : .active
        }
    }

    /// Sorted.
    package func nodes(in state: NodeState) -> [BrokerID] {
        nodesByID.map(\.id).filter { self.state(ofNode: $0) == state }
    }

    /// Also while it is lost or in maintenance.
    package func isDraining(_ node: BrokerRegistration) -> Bool {
        brokers[node.id] != nil && (isCordoned(node) || balancer[.drain(node.id)]?.isRunning == true)
    }

    /// None of its directories takes new replicas (KIP-1066). Only the broker knows their paths, so this counts them.
    package func isCordoned(_ broker: BrokerRegistration) -> Bool {
        guard let value = config(.broker(broker.id))[LogProperties.cordonedLogDirs.name] else {
            return broker.features.contains(.staticCordon)
        }
        let cordoned = ConfigDefinition.list(value)
        return cordoned.contains("*") || !cordoned.isEmpty && cordoned.count >= broker.directories.count
    }

    /// Whether the broker that an automatic repair replaces has returned, and is in sync again.
    package func isNeedlessRepair(_ move: ReplicaMove, _ state: PartitionState) -> Bool {
        move.task == .automatic && move.goal == .replicaCount && !state.removing.isEmpty
            && state.removing.allSatisfy { state.isr.contains($0) && brokers[$0].map(isDraining) == false }
            && move.from.allSatisfy { [.active, .maintenance].contains(self.state(ofNode: $0)) }
    }
}
