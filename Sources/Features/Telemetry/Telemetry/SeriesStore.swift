package import Vocabulary

/// The sender of a push.
package struct SeriesSource: Equatable, Sendable {
    let principal: ExactText
    let address: String
    /// Unique within the broker.
    let connection: String
    /// The labels that the broker puts on all its series.
    let labels: ExactText

    package init(principal: String, address: String, connection: String, clientID: String, instance: UUID128)
    {
        (self.principal, self.address, self.connection) = (principal.exact, address, connection)
        let client = Series.quoted(ClientList.shortened(clientID))
        labels =
            "client_id=\(client),client_instance_id=\"\(instance)\",principal=\(Series.quoted(principal))"
            .exact
    }
}

/// The last push of each client instance on one broker.
///
/// When it is full, a push displaces those of a principal that holds more than its own; failing that, those of
/// such an address of its principal; failing that, a larger or disconnected instance at its address.
package struct SeriesStore: Sendable {
    private struct Entry {
        let source: SeriesSource
        let series: [Series]
        let cost: Int
        var isConnected: Bool = true
    }

    private struct PrincipalShare {
        var addressCosts: Ranking<String> = Ranking()
        /// By address. The highest is evicted first.
        var instances: [String: Ranking<ExactText>] = [:]
    }

    /// With these two, the limit on series also limits the instances and the size of a scrape.
    private static let instanceCostMin: Int = 10
    private static let bytesPerSeries: Int = 512
    /// Lets a scraper see a client's last push.
    private static let lingerMs: Int64 = 60_000

    private let seriesMax: Int
    private var entries: [ExactText: Entry] = [:]
    private var shares: [ExactText: PrincipalShare] = [:]
    private var totalCost: Int = 0
    private var principalCosts: Ranking<ExactText> = Ranking()
    /// Negated nanoseconds, so that the earliest is the highest.
    private var expiries: Ranking<ExactText> = Ranking()

    package init(seriesMax: Int) { self.seriesMax = seriesMax }

    /// In no particular order.
    package var instances: [(labels: ExactText, series: [Series])] {
        entries.map { ($0.key, $0.value.series) }
    }

    /// Replaces the source's series.
    /// - Returns: the series that were dropped, of this source or of others.
    package mutating func store(
        _ series: [Series], from source: SeriesSource, lifetimeMs: Int64, at now: Instant
    ) -> [DropReason: Int] {
        expire(at: now)
        if series.isEmpty {
            remove(source)
            return [:]
        }
        if let held = entries[source.labels], held.isConnected, held.source != source {
            return [.duplicate: series.count]
        }
        remove(labels: source.labels)
        let cost = Self.cost(of: series, from: source)
        var evicted = 0
        while totalCost + cost > seriesMax {
            guard cost <= seriesMax, let victim = victim(for: source, cost: cost) else {
                return [.brokerLimit: evicted + series.count]
            }
            evicted += victim.series.count
            remove(labels: victim.source.labels)
        }
        entries[source.labels] = Entry(source: source, series: series, cost: cost)
        expire(source, by: now.adding(milliseconds: lifetimeMs))
        charge(cost, to: source)
        return evicted == 0 ? [:] : [.brokerLimit: evicted]
    }

    package mutating func disconnect(_ source: SeriesSource, at now: Instant) {
        guard entries[source.labels]?.source == source else { return }
        entries[source.labels]?.isConnected = false
        shares[source.principal]?.instances[source.address]?[source.labels] = .max
        expire(source, by: now.adding(milliseconds: Self.lingerMs))
    }

    package mutating func remove(_ source: SeriesSource) {
        if entries[source.labels]?.source == source { remove(labels: source.labels) }
    }

    package mutating func expire(at now: Instant) {
        while let first = expiries.highest, -first.score <= now.nanoseconds { remove(labels: first.key) }
    }

    private mutating func expire(_ source: SeriesSource, by time: Instant) {
        expiries[source.labels] = max(expiries[source.labels] ?? .min, -Int(time.nanoseconds))
    }

    private static func cost(of series: [Series], from source: SeriesSource) -> Int {
        var bytes = series.count * source.labels.text.utf8.count
        // A name may need its own HELP and TYPE lines.
        for one in series { bytes += 3 * one.key.name.utf8.count + one.key.labels.text.utf8.count }
        return max(series.count, bytes / bytesPerSeries, instanceCostMin)
    }

    private func victim(for source: SeriesSource, cost: Int) -> Entry? {
        if let largest = principalCosts.highest,
            largest.score > (principalCosts[source.principal] ?? 0) + cost,
            let other = shares[largest.key], let address = other.addressCosts.highest
        {
            return victim(of: other, at: address.key)
        }
        guard let own = shares[source.principal] else { return nil }
        if let largest = own.addressCosts.highest,
            largest.score > (own.addressCosts[source.address] ?? 0) + cost
        {
            return victim(of: own, at: largest.key)
        }
        return victim(of: own, at: source.address).flatMap { !$0.isConnected || $0.cost > cost ? $0 : nil }
    }

    private func victim(of principal: PrincipalShare, at address: String) -> Entry? {
        principal.instances[address]?.highest.flatMap { entries[$0.key] }
    }

    private mutating func remove(labels: ExactText) {
        expiries[labels] = nil
        if let entry = entries.removeValue(forKey: labels) { charge(-entry.cost, to: entry.source) }
    }

    /// - Parameter cost: negative for a removal.
    private mutating func charge(_ cost: Int, to source: SeriesSource) {
        var share = shares.removeValue(forKey: source.principal) ?? PrincipalShare()
        totalCost += cost
        principalCosts.add(cost, to: source.principal)
        share.addressCosts.add(cost, to: source.address)
        share.instances[source.address, default: Ranking()][source.labels] = cost > 0 ? cost : nil
        if share.addressCosts[source.address] == nil { share.instances[source.address] = nil }
        if !share.instances.isEmpty { shares[source.principal] = share }
    }
}
