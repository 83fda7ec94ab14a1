import Admin
import ArgumentParser
import Client
import ClientRuntime
import CommandSupport
import JSONValues
import Messages
import Vocabulary

/// Adds traffic to a list of brokers, topics or partitions.
struct RateOptions: ParsableArguments {
    @Flag(help: "Show the bytes produced and consumed per second, over 5 s. Needs describe on the cluster.")
    var rates: Bool = false
    @Option(help: ArgumentHelp("Show the rates, and list the highest first.", valueName: "rate"))
    var sort: TrafficRates.Order?

    private var isOn: Bool { rates || sort != nil }

    /// Nil unless the rates are wanted.
    func read(_ session: AdminSession, partitionsOf topics: [String] = []) throws -> TrafficRates? {
        guard isOn else { return nil }
        let brokers = session.runningBrokers
        let results = try session.callEach(
            TrafficRates.request(partitionsOf: topics), to: brokers.map { .broker($0) }, withinMs: 3000)
        var statistics: [BrokerID: DescribeClusterResponse.Statistics] = [:]
        for case (let id, .success(let response)) in zip(brokers, results) {
            if ErrorCode.of(response.errorCode).isAuthorizationFailure {
                try requireSuccess(response.errorCode, needs: "describe on the cluster")
            }
            statistics[id] = response.statistics
        }
        let found = TrafficRates(statistics, of: brokers)
        for id in found.missing {
            complain("warning: broker \(id) reported no rates; it is unreachable, or does not support them")
        }
        return found
    }

    /// Equal items keep their order.
    func sorted<Item>(_ items: [Item], by rate: (Item) -> TrafficRates.Rate?) -> [Item] {
        guard let sort else { return items }
        let keys: [Int64] = items.map { rate($0)?[sort] ?? -1 }
        return items.indices.sorted { (keys[$1], $0) < (keys[$0], $1) }.map { items[$0] }
    }

    var columns: [String] { isOn ? ["produced", "consumed"] : [] }

    func cells(_ rate: TrafficRates.Rate?) -> [String] {
        isOn ? [rate?.produced, rate?.consumed].map { $0.map { sizeText($0) + "/s" } ?? "-" } : []
    }

    func fields(_ rate: TrafficRates.Rate?) -> JSON { isOn ? .fields(of: rate) : .object([]) }
}

extension TrafficRates.Order: ExpressibleByArgument {}
