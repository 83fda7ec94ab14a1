import BrokerRuntime
import HashTreeCollections
import Metadata
import Partitions
package import Replication
package import Requests
package import Vocabulary

/// A data loop's periodic health check. Loop 0 also probes the links and guards against stale metadata.
package final class DataLoopMonitor: LoopService {
    private let loop: LoopEnvironment
    private let connections: ClientConnections
    private let peers: PeerConnections
    private let prober: LinkProber
    private let staleness: StaleMetadataGuard
    /// Nil while the cluster has no other broker.
    package private(set) var nextWake: Instant?

    package init(
        loop: LoopEnvironment, connections: ClientConnections, peers: PeerConnections, writer: PartitionWriter
    ) {
        self.loop = loop
        self.connections = connections
        self.peers = peers
        prober = LinkProber(loop: loop, peers: peers)
        staleness = StaleMetadataGuard(loop: loop, writer: writer, prober: prober)
    }

    package func advance() {
        guard nextWake.map({ $0 <= loop.now }) ?? hasPeers else { return }
        let wasPaused = loop.now.milliseconds(since: nextWake ?? loop.now) > NodeHealth.pauseMs / 2
        nextWake = hasPeers ? loop.now.adding(milliseconds: NodeHealth.tickMs) : nil
        loop.broker.health.loopRan(loop.id, at: hasPeers ? loop.now : nil)
        checkRequests()
        guard loop.id.index == 0 else { return }
        prober.tick(wasPaused: wasPaused)
        staleness.tick()
    }

    private var hasPeers: Bool {
        loop.topology.image.brokers.count > 1 && !loop.broker.config.isControllerOnly
    }

    private func checkRequests() {
        let (health, image) = (loop.broker.health, loop.topology.image)
        let unreachable = health.unreachable
        let suspects = peers.checkRequests { id in
            unreachable.contains(id) || image.brokers[id]?.isFenced != false
                || image.demotions[id].map { $0.isStalled && !$0.isRecovering } == true
        }
        health.suspect(suspects)
        if !suspects.isEmpty {
            health.noteStalledFetches(
                from: peers.brokersWithStalledFetches(forMs: health.patienceMs), at: loop.now)
        }
        health.noteResponses(from: peers.takeRespondingBrokers(), at: loop.now)
        // A client behind a load balancer can reach another broker only through a new connection.
        guard health.redirectsClients || image.demotions[loop.nodeID]?.cannotReach.isEmpty == false else {
            return
        }
        for id in peers.clients(forwardingTo: unreachable) {
            guard let connection = connections[id], !connection.client.origin.isHTTP,
                !connection.client.origin.acceptsStaleMetadata
            else { continue }
            loop.turn.close(connection)
        }
    }
}
