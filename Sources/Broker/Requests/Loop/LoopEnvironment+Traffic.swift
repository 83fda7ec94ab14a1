package import Loops
package import Partitions

/// The byte counters of Produce and Fetch. Both are cached, so a request neither hashes nor allocates for them.
extension LoopEnvironment {
    package func traffic(of partition: Partition) -> TrafficCounters {
        partition.traffic {
            broker.metrics.topicTraffic.counters(of: partition.topicID, in: topology, now: now)
        }
    }

    package func traffic(of context: RequestContext, on connection: BrokerConnection) -> TrafficCounters {
        connection.client.traffic.counters(
            of: context.clientID ?? "", in: broker.metrics.clientTraffic, now: now)
    }
}
