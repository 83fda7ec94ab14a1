import Synchronization
package import Vocabulary

/// What a scrape shows of clients' telemetry.
package struct TelemetrySnapshot: Sendable {
    package var instances: [(labels: ExactText, series: [Series])] = []
    package var dropped: [DropReason: Int] = [:]

    package init() {}
}

/// A broker's `SeriesStore` and its counts of dropped series, for all data loops and the scrape.
package final class SharedTelemetry: Sendable {
    private let state: Mutex<(store: SeriesStore, dropped: [DropReason: Int])>

    package init(seriesMax: Int) { state = Mutex((SeriesStore(seriesMax: seriesMax), [:])) }

    /// - Returns: what the decoder and the store have dropped.
    package func store(_ pushed: PushedMetrics, from source: SeriesSource, lifetimeMs: Int64, at now: Instant)
        -> [DropReason: Int]
    {
        state.withLock {
            let dropped = $0.store.store(pushed.series, from: source, lifetimeMs: lifetimeMs, at: now)
                .merging(pushed.dropped, uniquingKeysWith: +)
            $0.dropped.merge(dropped, uniquingKeysWith: +)
            return dropped
        }
    }

    package func disconnect(_ source: SeriesSource, at now: Instant) {
        state.withLock { $0.store.disconnect(source, at: now) }
    }

    package func remove(_ source: SeriesSource) { state.withLock { $0.store.remove(source) } }

    package func snapshot(at now: Instant) -> TelemetrySnapshot {
        state.withLock {
            $0.store.expire(at: now)
            var snapshot = TelemetrySnapshot()
            (snapshot.instances, snapshot.dropped) = ($0.store.instances, $0.dropped)
            return snapshot
        }
    }
}
