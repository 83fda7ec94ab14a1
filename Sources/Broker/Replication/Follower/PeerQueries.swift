package import BrokerRuntime
import Configuration
import CoreProperties
import Messages
package import Partitions
package import Requests
package import Vocabulary

/// Asks other brokers on behalf of the control loop, which has no connections.
package struct PeerQueries {
    private static let brokerResource: Int8 = 4

    private let loop: LoopEnvironment
    private let peers: PeerConnections

    package init(loop: LoopEnvironment, peers: PeerConnections) {
        self.loop = loop
        self.peers = peers
    }

    package func readWriteCaching(of broker: BrokerID, _ callback: LoopCallback<Bool?>) {
        let resource = DescribeConfigsRequest.DescribeConfigsResource(
            resourceType: Self.brokerResource, resourceName: "\(broker.value)",
            configurationKeys: [TopicProperties.writeCaching.name])
        peers.call(DescribeConfigsRequest(resources: [resource]), to: broker, for: .repair) {
            [turn = loop.turn] response in
            let value: String? = response?.results.first?.configs.first?.value
            turn.emit(.post(callback.mail(value.flatMap { Bool($0.lowercased()) })))
        }
    }

    package func fetch(
        _ partition: Partition, at offset: Offset, from broker: BrokerID, _ callback: LoopCallback<[UInt8]>
    ) {
        var wanted = FetchRequest.FetchPartition(partition: partition.id.partition, fetchOffset: offset.value)
        // A response always has at least one whole batch.
        wanted.partitionMaxBytes = 1
        let topic = FetchRequest.FetchTopic(
            topic: partition.id.topic, topicId: partition.topicID, partitions: [wanted])
        let request = FetchRequest(maxBytes: 1, topics: [topic])
        peers.call(request, to: broker, for: .repair) { [turn = loop.turn] response in
            turn.emit(.post(callback.mail(response?.responses.first?.partitions.first?.records ?? [])))
        }
    }
}
