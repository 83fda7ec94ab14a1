package import BrokerCore
package import BrokerRuntime
package import Requests
package import Vocabulary

/// The APIs that describe the cluster, and authentication.
package struct ClusterFeature: Feature {
    package static var apis: [API] {
        [
            .data {
                ApiVersionsHandler(loop: $0.loop, connections: $0.connections, apis: $0.features.servedAPIs)
            },
            .data { SaslHandshakeHandler(connections: $0.connections) },
            .data { SaslAuthenticateHandler(connections: $0.connections) },
            .data { MetadataHandler(loop: $0.loop, connections: $0.connections) },
            .data { FindCoordinatorHandler(loop: $0.loop) },
            .data { DescribeClusterHandler(loop: $0.loop, features: $0.features) },
            .data { DescribeConfigsHandler(loop: $0.loop) },
            .data { DescribeTopicPartitionsHandler(loop: $0.loop) },
            .data { ListConfigResourcesHandler(loop: $0.loop) },
        ]
    }

    private let memory: MemoryMonitor
    private let budget: MemoryBudget

    package init(broker: Broker) { (memory, budget) = (broker.memory, broker.config.memoryBudget) }

    package func addMetrics(to page: inout MetricsPage, now: Moment) {
        memory.addMetrics(to: &page, budget: budget)
    }

    package func problems(on loop: LoopEnvironment) -> [StatusProblem] {
        memory.problems(of: loop.broker.config.nodeID, at: loop.now)
    }
}
