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

    init(for request: DescribeClusterRequest, of loop: LoopEnvironment, _ permissions: Permissions) {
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
                DescribeClusterResponse.TrafficSample(
                    second: second, producedBytes: sample.producedBytes,
                    producedRecords: sample.producedRecords, fetchedBytes: sample.fetchedBytes,
                    latencyCounts: sample.latency.counts, phaseNanoseconds: sample.phases.values,
                    followerWaits: sample.followerWaitMs.sorted { $0.key < $1.key }.map {
                        .init(brokerId: $0.value, waitMs: $1)
                    })
            }
        }
        if request.includeRates { addRates(byPartitionOf: Set(request.partitionRatesOf), loop, permissions) }
        if permissions.allows(Access(.describe, group: request.historyOfGroup)) {
            backlog = metrics.backlogs.samples(of: request.historyOfGroup.exact, now: now.instant).map {
                DescribeClusterResponse.BacklogSample(
                    ageMs: now.instant.milliseconds(since: $0), waiting: $1.waiting, scheduled: $1.scheduled,
                    inFlight: $1.inFlight, oldestMs: $1.oldestMs)
            }
        }
        guard let topic = loop.topology.image.topicIDs[request.clientsOfTopic.exact],
            permissions.allows(Access(.describe, topic: request.clientsOfTopic))
        else { return }
        clients = metrics.topicClients.rates(on: topic, now: now.instant).prefix(Self.clientsMax).map {
            rates in
            var entry = DescribeClusterResponse.ClientRates(
                clientId: rates.client.id.text, host: rates.client.address)
            entry.principal = String(
                decoding: rates.client.principal.name.text.utf8.prefix(1024), as: UTF8.self)
            (entry.producedBytesPerSecond, entry.fetchedBytesPerSecond) = (rates.produced, rates.fetched)
            return entry
        }
    }

    /// Any other topic has one entry, for partition -1. Those that the caller may not describe share one, so that the
    /// sum is still the broker's.
    private mutating func addRates(
        byPartitionOf detailed: Set<String>, _ loop: LoopEnvironment, _ permissions: Permissions
    ) {
        hasRates = true
        var hidden = DescribeClusterResponse.Rate(topic: TopicRedactor.placeholder)
        let named = loop.broker.metrics.topicTraffic.rates.compactMap { id, rates in
            loop.topology.image.topic(id).map { (name: $0.name, rates: rates) }
        }
        for (name, partitions) in named.sorted(by: { $0.name < $1.name }) {
            guard permissions.allows(Access(.describe, topic: name)) else {
                for rate in partitions {
                    hidden.producedBytesPerSecond += rate.produced
                    hidden.fetchedBytesPerSecond += rate.fetched
                }
                continue
            }
            let isDetailed = detailed.contains(name)
            for (index, rate) in partitions.enumerated() {
                if isDetailed || index == 0 {
                    rates.append(.init(topic: name, partition: isDetailed ? rate.partition : -1))
                }
                rates[rates.count - 1].producedBytesPerSecond += rate.produced
                rates[rates.count - 1].fetchedBytesPerSecond += rate.fetched
            }
        }
        if hidden.producedBytesPerSecond > 0 || hidden.fetchedBytesPerSecond > 0 { rates.append(hidden) }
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
