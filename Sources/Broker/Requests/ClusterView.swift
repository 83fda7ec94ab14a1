package import BrokerRuntime
import HashTreeCollections
package import Metadata
package import Partitions
package import Vocabulary

/// What clients of one listener are told about the cluster, made from one topology.
package final class ClusterView {
    package let topology: Topology
    package let config: BrokerConfig
    package let clusterID: String
    package let listener: String
    /// An HTTP client never connects to the brokers, so a broker with any address counts as reachable.
    private let acceptsAnyListener: Bool
    /// The unfenced brokers. Reading each replica's from the image would copy its whole registration.
    private lazy var running: [BrokerID: (isReachable: Bool, directories: [UUID128])] = image.brokers.values.reduce(into: [:]) {
        if !$1.isFenced { $0[$1.id] = (address(of: $1) != nil, $1.directories) }
    }

    package init(topology: Topology, config: BrokerConfig, clusterID: String, listener: String, acceptsAnyListener: Bool = false) {
        self.acceptsAnyListener = acceptsAnyListener
        self.topology = topology
        self.config = config
        self.clusterID = clusterID
        self.listener = listener
    }

    package var image: ClusterImage { _read { yield topology.image } }

    /// Configurations in force on this broker.
    package var configs: EffectiveConfigs {
        config.effective(in: image)
    }

    package struct Node {
        package let id: BrokerID
        package let host: String
        package let port: Int32
        package let rack: String?
        package let isFenced: Bool
    }

    /// The brokers that have an endpoint for this listener, by id.
    package func nodes(includingFenced: Bool) -> [Node] {
        image.brokersByID.compactMap { broker in
            guard includingFenced || !broker.isFenced else { return nil }
            guard let (host, port) = address(of: broker) else { return nil }
            return Node(id: broker.id, host: host, port: port, rack: broker.rack, isFenced: broker.isFenced)
        }
    }

    /// The controller, where clients can reach it. Else this broker, which forwards what is meant for it.
    package var controllerID: BrokerID { isReachable(topology.controller) ? topology.controller : config.nodeID }

    /// Whether clients of this listener can reach a broker.
    package func isReachable(_ id: BrokerID) -> Bool { running[id]?.isReachable == true }

    /// What of a partition its leader's clients must know.
    package func leader(of partition: PartitionState) -> (error: ErrorCode, leader: BrokerID) {
        guard let isReachable = running[partition.leader]?.isReachable else { return (.leaderNotAvailable, .none) }
        return isReachable ? (.none, partition.leader) : (.listenerNotFound, .none)
    }

    /// Before KIP-966, the last leader stayed in the ISR of an offline partition.
    package func isr(of partition: PartitionState) -> [Int32] {
        guard partition.isr.isEmpty, partition.lastKnownLeader != .none, !image.reportsEligibleLeaders else {
            return partition.isr.map(\.value)
        }
        return [partition.lastKnownLeader.value]
    }

    /// Replicas that do not run: their broker is away, or the directory they lie in.
    package func offlineReplicas(of partition: PartitionState) -> [Int32] {
        zip(partition.replicas, partition.directories).compactMap { id, directory in
            guard let broker = running[id] else { return id.value }
            if directory == ReplicaDirectory.lost || directory == ReplicaDirectory.emptied { return id.value }
            if directory == ReplicaDirectory.unassigned || directory == ReplicaDirectory.migrating {
                return nil
            }
            return broker.directories.contains(directory) ? nil : id.value
        }
    }

    private func address(of broker: BrokerRegistration) -> (host: String, port: Int32)? {
        if broker.id == config.nodeID, let own = config.endpoint(of: listener) { return (own.host, own.port) }
        guard let endpoint = broker.endpoint(listener) ?? (acceptsAnyListener ? broker.endpoints.first : nil) else { return nil }
        return (endpoint.host, Int32(endpoint.port))
    }
}
