package import BrokerCore
package import BrokerRuntime
import Requests

/// The APIs that write and read records.
package struct ProduceFetchFeature: Feature {
    package static var apis: [API] {
        [
            .inPlace {
                ProduceHandler(
                    loop: $0.loop, connections: $0.connections, peers: $0.peers, writer: $0.writer,
                    verifier: $0.verifier)
            },
            .inPlace {
                FetchHandler(loop: $0.loop, connections: $0.connections, peers: $0.peers, writer: $0.writer)
            },
            .data { ListOffsetsHandler(loop: $0.loop, connections: $0.connections, writer: $0.writer) },
            .data { OffsetForLeaderEpochHandler(loop: $0.loop) },
            .data { DescribeProducersHandler(loop: $0.loop) },
        ]
    }

    private let sessions: FetchSessionSlots

    package init(broker: Broker) { sessions = FetchSessionSlots(limit: broker.config.fetchSessionSlots) }

    package func start(on services: DataServices) { services.loop.registry.add(sessions) }
}
