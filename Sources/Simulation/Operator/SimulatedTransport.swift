import Admin
import Client
import Vocabulary

/// The product's admin clients of one command, on the simulated network. The cluster runs while they wait.
final class SimulatedTransport: AdminTransport {
    static let host: HostID = HostID(2002)

    private(set) var machines: [AdminClient]
    let isResolving: Bool = false
    /// The command's transport to another cluster, whose events end a turn too.
    var other: SimulatedTransport?
    var willTurn: (() -> Void)?
    private unowned var cluster: Cluster
    private var diesAt: Instant
    private var links: ClientLinks
    private var notices: [NetworkNotice] = []

    /// Must end with `close`.
    init(to cluster: Cluster, clientCount: Int = 1, acceptsStaleMetadata: Bool, diesAt: Instant) {
        var settings = ClientLinks.settings(for: cluster)
        settings.acceptsStaleMetadata = acceptsStaleMetadata
        (self.cluster, self.diesAt, links) = (cluster, diesAt, ClientLinks(of: Self.host, in: cluster))
        machines = Array(repeating: AdminClient(settings), count: clientCount)
        cluster.commandTransport = self
    }

    func close() {
        cluster.commandTransport = nil
        links.closeAll()
    }

    func kill() { diesAt = currentTime }

    /// Another cluster has taken over the addresses, and every connection breaks.
    func move(to new: Cluster) {
        let broken = links.all
        close()
        (cluster, links, notices) = (new, ClientLinks(of: Self.host, in: new), [])
        new.commandTransport = self
        for (index, link) in broken { step(index, .closed(link, reason: "connection reset")) }
    }

    func take(_ notice: NetworkNotice) { notices.append(notice) }

    // MARK: - AdminTransport

    var currentTime: Instant { cluster.world.now }
    /// The command's process has died, or the run has failed. Nothing is sent any more.
    var isInterrupted: Bool { currentTime >= diesAt || cluster.world.failure != nil }

    func with<Value>(_ index: Int, _ body: (inout AdminClient, Instant) -> Value) -> Value {
        defer { step(index, .woke) }
        return body(&machines[index], currentTime)
    }

    func perform(_ index: Int, _ body: (inout AdminClient, Instant) -> [LinkEffect]) {
        let effects = body(&machines[index], currentTime)
        if !isInterrupted { links.perform(effects, of: index) }
    }

    func turn(until limit: Instant) {
        willTurn?()
        let next = max(min(limit, links.wakeAt, diesAt), Instant(nanoseconds: currentTime.nanoseconds + 1000))
        cluster.run(until: next) { !notices.isEmpty || other?.notices.isEmpty == false }
        for notice in exchange(&notices, with: []) {
            links.handle(notice) { index, input in perform(index) { $0.accept(input, at: $1) } }
        }
        guard currentTime >= links.wakeAt else { return }
        links.wakeAt = .distantFuture
        for index in machines.indices { step(index, .woke) }
    }

    private func step(_ index: Int, _ event: LinkEvent) { perform(index) { $0.step(event, at: $1) } }
}
