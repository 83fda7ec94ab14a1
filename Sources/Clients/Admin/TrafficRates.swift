package import Messages
package import Vocabulary

/// The recent traffic of clients, by broker, topic and partition.
package struct TrafficRates {
    /// In bytes per second.
    package struct Rate {
        package private(set) var produced: Int64 = 0
        package private(set) var consumed: Int64 = 0

        package subscript(order: Order) -> Int64 { order == .produced ? produced : consumed }

        fileprivate mutating func add(_ entry: DescribeClusterResponse.Rate) {
            produced &+= entry.producedBytesPerSecond
            consumed &+= entry.fetchedBytesPerSecond
        }
    }

    package enum Order: String, CaseIterable, Sendable { case produced, consumed }

    /// The brokers that reported no rates. Any of them may serve a partition, so the sums are then unknown.
    package private(set) var missing: [BrokerID] = []
    private var brokers: [BrokerID: Rate] = [:]
    private var topics: [String: Rate] = [:]
    private var partitions: [TopicPartition: Rate] = [:]

    package init(_ statistics: [BrokerID: DescribeClusterResponse.Statistics], of running: [BrokerID]) {
        missing = running.filter { statistics[$0]?.hasRates != true }
        for (id, own) in statistics where own.hasRates {
            brokers[id] = own.rates.reduce(into: Rate()) { $0.add($1) }
            for entry in own.rates {
                topics[entry.topic, default: Rate()].add(entry)
                partitions[TopicPartition(topic: entry.topic, partition: entry.partition), default: Rate()]
                    .add(entry)
            }
        }
    }

    /// - Parameter topics: those whose partitions are needed.
    package static func request(partitionsOf topics: [String] = []) -> DescribeClusterRequest {
        DescribeClusterRequest(includeStatistics: true, includeRates: true, partitionRatesOf: topics)
    }

    package subscript(broker: BrokerID) -> Rate? { brokers[broker] }
    package subscript(topic: String) -> Rate? { missing.isEmpty ? topics[topic] ?? Rate() : nil }
    package subscript(place: TopicPartition) -> Rate? { missing.isEmpty ? partitions[place] ?? Rate() : nil }
}
