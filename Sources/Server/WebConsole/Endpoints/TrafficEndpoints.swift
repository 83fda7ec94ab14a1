import Admin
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
                samples[entry.second + skew, default: TrafficHistory.Sample()].merge(
                    TrafficHistory.Sample(entry))
            }
        }
        // The loops report a second within the next half second.
        let end = (nowMs - 500) / 1000
        let points = (end - seconds..<end).map {
            samples[$0, default: TrafficHistory.Sample()].json(second: $0)
        }
        return ["points": .array(points), "missingBrokers": missing]
    }

    /// Nil unless the request asks for rates. Only sorting by them fails without permission.
    func rates(partitionsOf topics: [String] = []) throws -> TrafficRates? {
        guard order != nil || call.parameters["rates"]?.isTrue == true else { return nil }
        if order != nil { try PartitionQueries(call).requireDescribeCluster() }
        return TrafficRates(
            try statisticsIfAllowed(TrafficRates.request(partitionsOf: topics)),
            of: PartitionQueries(call).runningBrokers)
    }

    var order: TrafficRates.Order? { call.text("sort").flatMap(TrafficRates.Order.init) }

    /// The start of a page's key, which puts the highest rate first. Empty for other orders.
    func sortPrefix(_ rate: TrafficRates.Rate?) -> String {
        order.map { sortKey(Int64.max &- (rate?[$0] ?? 0)) + " " } ?? ""
    }

    /// The field `history` of a group or queue, if the request asks for it. Earlier coordinators have a part of it.
    func backlog(of group: String) throws -> JSON {
        guard call.parameters["history"]?.isTrue == true else { return .object([]) }
        let request = DescribeClusterRequest(includeStatistics: true, historyOfGroup: group)
        let samples = try statisticsIfAllowed(request).values.flatMap(\.backlog).sorted {
            $0.ageMs > $1.ageMs
        }
        let points: [JSON] = samples.map { sample in
            let oldest: Int64? = sample.waiting == 0 ? 0 : sample.oldestMs < 0 ? nil : sample.oldestMs
            return [
                "ageMs": .int(sample.ageMs), "waiting": .int(sample.waiting),
                "scheduled": .int(sample.scheduled),
                "inFlight": .int(sample.inFlight), "oldestSeconds": .of(oldest.map { Double($0) / 1000 }),
            ]
        }
        return ["history": .array(points)]
    }

    private func statisticsIfAllowed(_ request: DescribeClusterRequest) throws -> [BrokerID:
        DescribeClusterResponse.Statistics]
    {
        guard call.allows(Access(.describe, .cluster)) else { return [:] }
        return try call.kafka.callEach(request, on: PartitionQueries(call).runningBrokers).mapValues(
            \.statistics)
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
