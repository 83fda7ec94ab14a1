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
        var expiry: Instant
        var isConnected: Bool = true

        var evictionRank: (Int, ExactText) { (isConnected ? cost : .max, source.labels) }
    }

    private struct AddressShare {
        var cost: Int = 0
        var instances: Set<ExactText> = []
    }

    private struct PrincipalShare {
        var cost: Int = 0
        var addresses: [String: AddressShare] = [:]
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
    private var nextSweep: Instant = Instant(nanoseconds: .min)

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
        entries[source.labels] = Entry(
            source: source, series: series, cost: cost, expiry: now.adding(milliseconds: lifetimeMs))
        charge(cost, to: source)
        return evicted == 0 ? [:] : [.brokerLimit: evicted]
    }

    package mutating func disconnect(_ source: SeriesSource, at now: Instant) {
        guard var entry = entries[source.labels], entry.source == source else { return }
        (entry.isConnected, entry.expiry) = (
            false, min(entry.expiry, now.adding(milliseconds: Self.lingerMs))
        )
        entries[source.labels] = entry
    }

    package mutating func remove(_ source: SeriesSource) {
        if entries[source.labels]?.source == source { remove(labels: source.labels) }
    }

    /// Scans the instances at most once a second.
    package mutating func expire(at now: Instant) {
        guard now >= nextSweep else { return }
        nextSweep = now.adding(milliseconds: 1000)
        for entry in entries.values.filter({ $0.expiry <= now }) { remove(labels: entry.source.labels) }
    }

    private static func cost(of series: [Series], from source: SeriesSource) -> Int {
        var bytes = series.count * source.labels.text.utf8.count
        // A name may need its own HELP and TYPE lines.
        for one in series { bytes += 3 * one.key.name.utf8.count + one.key.labels.text.utf8.count }
        return max(series.count, bytes / bytesPerSeries, instanceCostMin)
    }

    private func victim(for source: SeriesSource, cost: Int) -> Entry? {
        let principal = shares[source.principal] ?? PrincipalShare()
        let address = principal.addresses[source.address] ?? AddressShare()
        let largest = shares.max { ($0.value.cost, $0.key) < ($1.value.cost, $1.key) }?.value
        if let largest, largest.cost > principal.cost + cost {
            return largestAddress(of: largest).flatMap(victim)
        }
        if let other = largestAddress(of: principal), other.cost > address.cost + cost {
            return victim(at: other)
        }
        return victim(at: address).flatMap { !$0.isConnected || $0.cost > cost ? $0 : nil }
    }

    private func largestAddress(of principal: PrincipalShare) -> AddressShare? {
        principal.addresses.max { ($0.value.cost, $0.key) < ($1.value.cost, $1.key) }?.value
    }

    /// Looks at a sample, because an address can have thousands of instances.
    private func victim(at address: AddressShare) -> Entry? {
        address.instances.prefix(32).compactMap { entries[$0] }.max { $0.evictionRank < $1.evictionRank }
    }

    private mutating func remove(labels: ExactText) {
        if let entry = entries.removeValue(forKey: labels) { charge(-entry.cost, to: entry.source) }
    }

    /// - Parameter cost: negative for a removal.
    private mutating func charge(_ cost: Int, to source: SeriesSource) {
        var principal = shares.removeValue(forKey: source.principal) ?? PrincipalShare()
        var address = principal.addresses.removeValue(forKey: source.address) ?? AddressShare()
        totalCost += cost
        principal.cost += cost
        address.cost += cost
        if cost > 0 {
            address.instances.insert(source.labels)
        } else {
            address.instances.remove(source.labels)
        }
        if address.cost > 0 { principal.addresses[source.address] = address }
        if principal.cost > 0 { shares[source.principal] = principal }
    }
}
