import BrokerRuntime
import HashTreeCollections
import Messages
import Metadata
import Partitions
import Ports
import Requests
import Vocabulary

/// Needletail's extension of DescribeCluster, with which the HTTP API learns the state and traffic of each broker.
extension DescribeClusterResponse.Statistics {
    private static let clientsMax: Int = 1000

    init(for request: DescribeClusterRequest, of loop: LoopEnvironment) {
        self.init()
        let (metrics, now) = (loop.broker.metrics, loop.turn.now)
        timeMs = now.timestamp.milliseconds
        logBytes = metrics.control.logBytes
        connections = metrics.byLoop.reduce(0) {
            $0 + Int64(clamping: $1.counters.connectionsOpened)
                - Int64(clamping: $1.counters.connectionsClosed)
        }
        lowDirectories = loop.broker.disks.filter { $0.standing == .throttled }.map(\.disk.absolutePath)
        fullDirectories = loop.broker.disks.filter { $0.standing == .full }.map(\.disk.absolutePath)
        if request.trafficSeconds > 0 {
            traffic = metrics.history.samples(ofLast: Int(request.trafficSeconds), now: now.timestamp).map {
                second, sample in
                var entry = DescribeClusterResponse.TrafficSample()
                (entry.second, entry.latencyCounts) = (second, sample.latency.counts)
                (entry.producedBytes, entry.producedRecords) = (sample.producedBytes, sample.producedRecords)
                entry.fetchedBytes = sample.fetchedBytes
                return entry
            }
        }
        guard let topic = loop.topology.image.topicIDs[request.clientsOfTopic.exact] else { return }
        clients = metrics.topicClients.rates(on: topic, now: now.instant).prefix(Self.clientsMax).map {
            rates in
            var entry = DescribeClusterResponse.ClientRates()
            (entry.clientId, entry.host) = (rates.client.id.text, rates.client.address)
            entry.principal = String(
                decoding: rates.client.principal.name.text.utf8.prefix(1024), as: UTF8.self)
            (entry.producedBytesPerSecond, entry.fetchedBytesPerSecond) = (rates.produced, rates.fetched)
            return entry
        }
    }
}

extension DescribeClusterResponse.UnresolvedTails {
    private static let pathsMax: Int = 5

    init(on disks: [BrokerDisk]) {
        self.init()
        for disk in disks {
            let names = disk.unresolvedTails
            total += Int32(clamping: names.count)
            paths += names.prefix(Self.pathsMax - paths.count).map { disk.disk.name + "/" + $0 }
        }
    }
}
