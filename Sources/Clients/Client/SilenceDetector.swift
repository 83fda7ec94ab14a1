import Vocabulary

/// Keeps a client from waiting out its request timeout on a frozen broker, or from following a stale one.
///
/// Silence alone closes no connection, because the broker may only be slow. The cluster's metadata decides.
struct SilenceDetector: Sendable {
    fileprivate static let silenceMs: Int64 = 2000
    private static let checkMs: Int64 = 1000
    /// Leader epochs go back when a cluster is recovered from older metadata.
    private static let staleMaxMs: Int64 = 3000

    private var checksNotBefore: Instant = Instant(nanoseconds: .min)
    private var turn: Int = 0
    private var staleLinks: Set<LinkID> = []
    private var staleSince: Instant?

    /// Nil while no response is expected.
    func nextCheck(of links: Dictionary<LinkID, Link>.Values) -> Instant? {
        let first: Instant = links.reduce(.distantFuture) { min($0, $1.silentFrom ?? .distantFuture) }
        return first == .distantFuture ? nil : max(first, checksNotBefore)
    }

    mutating func didCheck(at now: Instant) -> Instant {
        checksNotBefore = now.adding(milliseconds: Self.checkMs)
        return checksNotBefore
    }

    /// The next new connection goes to another broker.
    mutating func rotate() { turn += 1 }

    mutating func accepts(isStale: Bool, from link: LinkID, at now: Instant) -> Bool {
        if isStale, now.milliseconds(since: staleSince ?? now) < Self.staleMaxMs {
            staleSince = staleSince ?? now
            staleLinks.insert(link)
            return false
        }
        (staleSince, staleLinks) = (nil, [])
        return true
    }

    /// For a request that any broker can serve. Nil leaves the choice to the bootstrap addresses.
    func responsiveTarget(in cluster: Cluster, at now: Instant) -> Cluster.Target? {
        let links = cluster.links.values.sorted { $0.id < $1.id }
        let avoided = links.filter { $0.isSilent(at: now) || staleLinks.contains($0.id) }.map(\.endpoint)
        for link in links where link.state == .ready && !avoided.contains(link.endpoint) {
            // Never a coordinator's connection, on which a request may be held for minutes.
            guard let id = cluster.owners[link.id]?.broker else { return .any }
            if cluster.view.brokers[id] != nil { return .broker(id) }
        }
        let others = cluster.view.brokers.filter { !avoided.contains($0.value) }.keys.sorted()
        // All brokers may have new addresses, so the bootstrap addresses get a turn too.
        let index = turn % (others.count + 1)
        return avoided.isEmpty || index == others.count ? nil : .broker(others[index])
    }

    /// The silent connections that belong to no broker in the metadata which has just arrived.
    func replacedLinks(in cluster: Cluster, at now: Instant) -> [LinkID] {
        cluster.links.values.filter { link in
            link.isSilent(at: now)
                && cluster.owners[link.id]?.broker.flatMap { cluster.view.brokers[$0] } != link.endpoint
        }.map(\.id).sorted()
    }
}

extension Link {
    var awaitsBroker: Bool { state != .ready || waitingCount > 0 }

    fileprivate var silentFrom: Instant? {
        awaitsBroker ? heardAt.adding(milliseconds: SilenceDetector.silenceMs) : nil
    }

    fileprivate func isSilent(at now: Instant) -> Bool { silentFrom ?? .distantFuture <= now }
}
