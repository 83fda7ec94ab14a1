package import BrokerCore
package import BrokerRuntime
import Requests
package import Vocabulary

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
                FetchHandler(
                    loop: $0.loop, connections: $0.connections, peers: $0.peers, writer: $0.writer,
                    streams: $0.streams)
            },
            .data { ListOffsetsHandler(loop: $0.loop, connections: $0.connections, writer: $0.writer) },
            .data { OffsetForLeaderEpochHandler(loop: $0.loop) },
            .data { DescribeProducersHandler(loop: $0.loop) },
        ]
    }

    private let sessions: FetchSessionSlots
    private let history: TrafficHistory

    package init(broker: Broker) {
        sessions = FetchSessionSlots(limit: broker.config.fetchSessionSlots)
        history = broker.metrics.history
    }

    package func start(on services: DataServices) { services.loop.registry.add(sessions) }

    package func addMetrics(to page: inout MetricsPage, now: Moment) {
        let waits = history.waits
        page.add(
            .counter, "broker_produce_phase_seconds_total",
            "Time of Produce requests, by phase: queue, fsync, replication or throttle.", by: "phase",
            waits.byPhase)
        page.add(
            .counter, "broker_follower_wait_seconds_total",
            "Sampled time that commits waited for a follower, summed over the partitions that this broker leads.",
            by: ["follower"], waits.byFollower.sorted { $0.key < $1.key }.map { (["\($0.key)"], $0.value) })
    }
}
