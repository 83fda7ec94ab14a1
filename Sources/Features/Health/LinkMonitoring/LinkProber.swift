import BrokerRuntime
import HashTreeCollections
import Messages
import Metadata
import Partitions
import Requests
import Vocabulary

/// Tests the links to suspect brokers, and publishes those that are down. A healthy cluster sends probes only
/// after a broker has started, which reveals a wrong address before a write fails.
///
/// A late Fetch or marker has many causes. A probe is an ApiVersions request, which waits for nothing, and it is
/// padded in both directions so that a link that drops only large packets fails it too.
final class LinkProber {
    enum Verdict: Equatable {
        case unknown, down
        /// - Parameter currentSince: since when the peer has had current metadata. Nil if it has not.
        case up(currentSince: Instant?)
    }

    private final class Link {
        let epoch: Int64
        var suspectedAt: Instant
        var verdict: Verdict = .unknown
        var nextProbe: Instant
        /// Of the probe in flight.
        var sentAt: Instant?
        /// When the first probe after the last response was sent.
        var unansweredSince: Instant?
        var hasFailed: Bool = false
        /// The last probe did not time out: its connection could not be opened, or was closed.
        var wasRefused: Bool = false
        /// Since the last response, an established connection has failed to carry a probe or a fetch.
        var losesPackets: Bool = false

        init(epoch: Int64, at now: Instant) { (self.epoch, suspectedAt, nextProbe) = (epoch, now, now) }
    }

    /// More than a jumbo frame, and less than TCP's initial window.
    private static let paddingBytes: Int = 10_000
    private static let intervalMs: Int64 = 500
    /// How long a working link is probed after the last suspicion.
    private static let lingerMs: Int64 = 3000
    private static let neighborsMax: Int = 8
    /// A later failure may be the request's own timeout.
    private static let refusalMs: Int64 = 5000

    private let loop: LoopEnvironment
    private let peers: PeerConnections
    private var links: [BrokerID: Link] = [:]
    private var probedEpochs: [BrokerID: Int64] = [:]

    init(loop: LoopEnvironment, peers: PeerConnections) {
        self.loop = loop
        self.peers = peers
    }

    /// A sample of the other brokers: spread over the ids, since adjacent ones often share a rack.
    var neighbors: [BrokerID] {
        let ids = loop.topology.image.brokers.keys.sorted()
        let rotated = ids.filter { $0 > loop.nodeID } + ids.filter { $0 < loop.nodeID }
        let active = rotated.filter { epoch(of: $0) != nil }
        let count = min(active.count, Self.neighborsMax)
        return (0..<count).map { active[$0 * active.count / count] }
    }

    func verdict(on id: BrokerID) -> Verdict { links[id]?.verdict ?? .unknown }

    /// - Parameter wasPaused: this loop has not run for a while, so responses may be waiting in its sockets.
    func tick(wasPaused: Bool) {
        let now = loop.now
        for (id, link) in links.sorted(by: { $0.key < $1.key })
        where link.epoch != epoch(of: id)
            || link.unansweredSince == nil && now.milliseconds(since: link.suspectedAt) > Self.lingerMs
        {
            peers.closeProbeConnection(to: id)
            links[id] = nil
        }
        for id in suspects() {
            guard let epoch = epoch(of: id) else { continue }
            links[id] = links[id] ?? Link(epoch: epoch, at: now)
            links[id]?.suspectedAt = now
        }
        for (id, link) in links.sorted(by: { $0.key < $1.key }) {
            if wasPaused, link.unansweredSince != nil, !link.wasRefused { link.unansweredSince = now }
            check(link, to: id)
            if link.sentAt == nil, now >= link.nextProbe { probe(link, to: id) }
        }
        // A broker at a connection limit refuses probes or leaves them in its accept queue, while its open
        // connections work.
        let health = loop.broker.health
        health.unreachable = links.filter { id, link in
            link.verdict == .down
                && (link.losesPackets && !link.wasRefused || !health.isResponding(id, at: now))
        }.keys.sorted()
    }

    /// Nil for a broker that is not probed.
    private func epoch(of id: BrokerID) -> Int64? {
        guard id != loop.nodeID, let broker = loop.topology.image.brokers[id], broker.isActive,
            loop.routes.endpoint(of: id) != nil
        else { return nil }
        return broker.epoch
    }

    private func suspects() -> Set<BrokerID> {
        var suspects = loop.broker.health.takeSuspects()
        let neighbors: [BrokerID] = neighbors
        for id in neighbors where exchange(&probedEpochs[id], with: epoch(of: id)) != epoch(of: id) {
            suspects.insert(id)
        }
        // No request uses the broken link of a demoted broker, so only probes can show whether it has healed.
        for (id, demotion) in loop.topology.image.demotions {
            if id == loop.nodeID { suspects.formUnion(demotion.cannotReach) }
            if demotion.unreachableFrom.contains(loop.nodeID) { suspects.insert(id) }
        }
        // Other links tell the controller which end of a broken one is at fault.
        let isAnyFailing = links.values.contains { $0.unansweredSince != nil && $0.verdict != .down }
        return isAnyFailing ? suspects.union(neighbors) : suspects
    }

    private func check(_ link: Link, to id: BrokerID) {
        guard let since = link.unansweredSince else { return }
        let patienceMs = loop.broker.health.patienceMs
        // A handshake with a distant broker takes many round trips.
        let handshakeAt = peers.probeHandshakeTime(to: id) ?? since
        if link.verdict != .down,
            loop.now.milliseconds(since: link.hasFailed ? since : max(since, handshakeAt)) >= patienceMs
        {
            link.verdict = .down
            loop.turn.log(
                .warning,
                "Cannot reach another broker's Kafka port: it accepts no connections, or packets are dropped.",
                fields(of: id))
        }
        let waitedMs = link.sentAt.map { loop.now.milliseconds(since: max($0, handshakeAt)) } ?? 0
        if waitedMs >= patienceMs && peers.isProbeConnectionEstablished(to: id)
            || loop.broker.health.hasStalledFetch(from: id, at: loop.now)
        {
            link.losesPackets = true
        }
        if waitedMs >= 2 * patienceMs {
            peers.closeProbeConnection(to: id)
            (link.sentAt, link.hasFailed, link.wasRefused) = (nil, true, false)
        }
    }

    private func probe(_ link: Link, to id: BrokerID) {
        (link.sentAt, link.nextProbe) = (loop.now, loop.now.adding(milliseconds: Self.intervalMs))
        link.unansweredSince = link.unansweredSince ?? loop.now
        var request = ApiVersionsRequest()
        (request.clientSoftwareName, request.clientSoftwareVersion) = (PeerConnections.softwareName, "1")
        request.probePadding = [UInt8](repeating: 0, count: Self.paddingBytes)
        peers.call(request, to: id, for: .probe) { [unowned self] response in
            let waitedMs = loop.now.milliseconds(since: link.sentAt ?? loop.now)
            link.wasRefused = response == nil && waitedMs < Self.refusalMs
            (link.sentAt, link.hasFailed) = (nil, response?.errorCode != 0)
            guard let response, !link.hasFailed else { return }
            var currentSince = loop.now
            if case .up(let since?) = link.verdict { currentSince = since }
            if link.verdict == .down {
                loop.turn.log(.info, "Another broker is reachable again.", fields(of: id))
            }
            link.verdict = .up(currentSince: response.hasCurrentMetadata ? currentSince : nil)
            (link.unansweredSince, link.losesPackets) = (nil, false)
        }
    }

    private func fields(of id: BrokerID) -> [(key: String, value: String)] {
        [
            ("broker.id", "\(id)"),
            ("peer", loop.routes.address(of: id).map { "\($0.host):\($0.port)" } ?? "unknown"),
        ]
    }
}
