import BrokerRuntime
import ClientRuntime
import JSONValues
import Messages
import Metadata
import Vocabulary

/// Sums up the traffic statistics of the brokers.
struct TrafficEndpoints {
    let call: APICall

    func history() throws -> JSON {
        let seconds = call.integer("seconds") ?? 60
        var request = PartitionQueries.statisticsRequest
        request.trafficSeconds = Int32(seconds) + 4
        // A fenced broker counts as missing: its share of the past is unknown.
        let brokers =
            call.integer("broker") == nil ? call.image.brokersByID.map(\.id) : [try BrokerEndpoints(call).id]
        let nowMs = call.now.milliseconds
        let (statistics, missing) = try collect(request, from: brokers)
        var samples: [Int64: TrafficHistory.Sample] = [:]
        for broker in statistics {
            // Corrects clocks that are off by seconds. A smaller difference may be the time of the request.
            let skew = abs(nowMs - broker.timeMs) < 1500 ? 0 : (nowMs - broker.timeMs) / 1000
            for entry in broker.traffic {
                var sample = TrafficHistory.Sample()
                (sample.producedBytes, sample.producedRecords) = (entry.producedBytes, entry.producedRecords)
                (sample.fetchedBytes, sample.latency) = (
                    entry.fetchedBytes, LatencyHistogram(counts: entry.latencyCounts)
                )
                samples[entry.second + skew, default: TrafficHistory.Sample()].merge(sample)
            }
        }
        // The loops report a second within the next half second.
        let end = (nowMs - 500) / 1000
        let points = (end - seconds..<end).map { second -> JSON in
            let sample = samples[second] ?? TrafficHistory.Sample()
            let latency = { (quantile: Double) in
                JSON.of(sample.latency.nanoseconds(atQuantile: quantile).map { ($0 / 1000).rounded() / 1000 })
            }
            return [
                "time": .int(second * 1000), "producedBytes": .int(sample.producedBytes),
                "producedRecords": .int(sample.producedRecords),
                "fetchedBytes": .int(sample.fetchedBytes), "produceRequests": .int(sample.latency.total),
                "latencyP50Ms": latency(0.5),
                "latencyP99Ms": latency(0.99),
            ]
        }
        return ["points": .array(points), "missingBrokers": missing]
    }

    func clients() throws -> JSON {
        var request = PartitionQueries.statisticsRequest
        request.clientsOfTopic = try PartitionQueries(call).topic().name ?? ""
        let (statistics, missing) = try collect(request, from: PartitionQueries(call).runningBrokers)
        var rates: [TopicClients.Client: (produced: Double, fetched: Double)] = [:]
        for entry in statistics.flatMap(\.clients) {
            let client = TopicClients.Client(
                id: entry.clientId, principal: Principal(entry.principal), address: entry.host)
            let sum = rates[client] ?? (0, 0)
            rates[client] = (
                sum.produced + entry.producedBytesPerSecond, sum.fetched + entry.fetchedBytesPerSecond
            )
        }
        let page = call.page(Array(rates)) { client, rate in
            "\(sortKey(Int64.max - Int64(rate.produced + rate.fetched))) \(client.address) \(client.principal.name) \(client.id)"
        }
        return page.json { client, rate in
            [
                "clientId": .string(client.id.text), "principal": .string(client.principal.name.text),
                "host": .string(client.address),
                "producedBytesPerSecond": .number(rate.produced),
                "fetchedBytesPerSecond": .number(rate.fetched),
            ]
        }.adding(["missingBrokers": missing])
    }

    private func collect(_ request: DescribeClusterRequest, from brokers: [BrokerID]) throws -> (
        [DescribeClusterResponse.Statistics], missing: JSON
    ) {
        try PartitionQueries(call).requireDescribeCluster()
        let running = PartitionQueries(call).runningBrokers.filter(brokers.contains)
        let statistics = try call.kafka.callEach(request, on: running).mapValues(\.statistics).filter {
            $0.value.timeMs > 0
        }
        return (Array(statistics.values), .of(brokers.filter { statistics[$0] == nil }.map(\.value)))
    }
}
