import Balancing
package import BrokerCore
package import BrokerRuntime
package import Configuration
import Messages
package import Metadata
import Partitions
import Replicas
import Requests
package import Vocabulary

/// Drains brokers, repairs placement and evens out load.
package struct BalancingFeature: Feature {
    package static var properties: [ConfigDefinition] { BalancerProperties.all }
    package static var configRules: (any ConfigRules.Type)? { BalancerProperties.self }
    package static var apis: [API] {
        [
            .control { DescribeLoadHandler(nodeID: $0.loop.nodeID, reporter: $0.loop.registry.part()) },
            .control { DescribeBalanceHandler(loop: $0.loop, surveyor: $0.loop.registry.part()) },
            .control { AlterBalanceHandler(loop: $0.loop, controller: $0.controller) },
            .control { DescribeNodesHandler(loop: $0.loop, surveyor: $0.loop.registry.part()) },
            .control { AlterMaintenanceHandler(loop: $0.loop, controller: $0.controller) },
        ]
    }

    private let broker: Broker

    package init(broker: Broker) { self.broker = broker }

    package func start(on services: DataServices) {
        services.loop.registry.mailboxes.open(LoadQuery.self) { [unowned services] query in
            services.peers.call(
                DescribeLoadRequest(brokerId: query.broker.value), to: query.broker, for: PeerPurpose("load")
            ) { [unowned services] in
                services.loop.turn.emit(.post(query.callback.mail($0)))
            }
        }
    }

    package func start(on services: ControlServices) {
        let loop = services.loop
        let reporter = loop.registry.add(LoadReporter(loop: loop, inventory: services.inventory))
        let surveyor = loop.registry.add(Surveyor(loop: loop, reporter: reporter))
        if broker.config.isControllerOnly { return }
        let local = LocalMoves(loop: loop, mover: services.mover, controller: services.controller)
        let balancer = Balancer(loop: loop, surveyor: surveyor, controller: services.controller)
        loop.observeMetadata(local)
        loop.registry.run(reporter, surveyor, local, balancer)
    }

    package func addMetrics(to page: inout MetricsPage, now: Moment) {
        let running = broker.topology.current().image.balancer.intents.filter(\.isRunning)
        page.gauge(
            "cluster_balancer_pending_partitions",
            "Partitions that the balancer is moving, or has planned to move.",
            running.reduce(0) { $0 + Int($1.totalPartitions - $1.movedPartitions) })
        page.gauge(
            "cluster_balancer_pending_bytes", "The most that the balancer has yet to copy.",
            running.reduce(0) { $0 + $1.totalBytes - $1.movedBytes })
    }
}
