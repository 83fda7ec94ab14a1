package import BrokerRuntime
package import Partitions
import Vocabulary

/// The byte counters of Produce and Fetch. They are cached, so that most requests neither lock nor allocate for them.
extension LoopEnvironment {
    package func traffic(of partition: Partition) -> TrafficCounters {
        partition.traffic {
            broker.metrics.topicTraffic.counters(
                of: partition.topicID, partition: partition.id.partition, in: topology, now: now)
        }
    }

    package func traffic(ofClient id: String?, on connection: BrokerConnection) -> TrafficCounters {
        connection.client.traffic.counters(
            of: id ?? "", in: broker.metrics.clientTraffic, now: now)
    }

    package func traffic(
        of context: @autoclosure () -> RequestContext, on connection: BrokerConnection,
        in partition: Partition
    )
        -> TrafficCounters?
    {
        connection.client.topicTraffic.counters(
            of: partition.topicID, in: broker.metrics.topicClients, now: now
        ) {
            let context = context()
            return TopicClients.Client(
                id: context.clientID ?? "", principal: context.origin.principal,
                address: context.origin.address)
        }
    }
}
