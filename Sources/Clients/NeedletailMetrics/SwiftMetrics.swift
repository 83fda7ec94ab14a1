public import CoreMetrics
public import Needletail

/// Reports to swift-metrics: `configuration.metrics = SwiftMetrics()`.
public struct SwiftMetrics: ClientMetrics {
    private let counters: [ClientCounter: any CounterHandler]

    /// Creates the counters, so call it after `MetricsSystem.bootstrap`.
    public init(dimensions: [(String, String)] = [], factory: any MetricsFactory = MetricsSystem.factory) {
        counters = ClientCounter.all.reduce(into: [:]) {
            $0[$1] = factory.makeCounter(label: $1.name, dimensions: dimensions)
        }
    }

    /// Increments the counter.
    public func add(_ amount: Int, to counter: ClientCounter) {
        counters[counter]?.increment(by: Int64(amount))
    }
}
