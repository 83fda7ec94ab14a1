import Admin
import Client
import ClientSockets
import Vocabulary
import Wire

/// Runs the admin operations on one of the library's threads.
final class ThreadConnection: MetadataConnection {
    var coordinators: [AdminRoute: BrokerID]? = [:]
    let retryMs: Int64
    /// Called during every wait, and throws to end the operation.
    var checkCancellation: () throws -> Void = {}
    private let driver: AdminDriver
    private let wakeup: Wakeup
    private var wasWoken: Bool = false

    private static let pauseMs: Int64 = 100

    init(_ access: ClusterAccess, wakeup: Wakeup) {
        driver = SocketDriver(AdminClient(access.settings), tls: access.tls, wakeup: wakeup)
        (retryMs, self.wakeup) = (access.settings.requestTimeoutMs, wakeup)
    }

    private var cluster: Cluster { driver.machines[0].cluster }
    var view: ClusterView { cluster.view }
    var currentTime: Instant { now() }
    var lostRequestCount: Int { cluster.lostRequestCount }

    @discardableResult
    func refresh(topics: [String]?) throws -> ClusterView {
        let limit = now().adding(milliseconds: cluster.settings.requestTimeoutMs)
        // A request that is on its way may lack these topics.
        let age = cluster.viewAge + (cluster.isFetchingMetadata ? 2 : 1)
        driver.with(0) { client, _ in client.cluster.followOnly(topics) }
        while cluster.viewAge < age || topics?.contains(where: { view.topics[$0] == nil }) == true {
            guard now() < limit else {
                throw ClientError.unreachable(
                    cluster.unreachable ?? "no broker responds; check servers, tls and sasl")
            }
            if !cluster.isFetchingMetadata { driver.with(0) { $0.cluster.refreshSoon(at: $1) } }
            try poll(until: limit)
        }
        return view
    }

    func exchange<Request: RequestMessage>(
        _ calls: [(MessageCall<Request>, Cluster.Target)], withinMs: Int64?
    ) throws -> [Result<Request.Response, ClientError>] {
        if cluster.viewAge == 0 { try refresh(topics: []) }
        try checkCancellation()
        return try driver.responses(to: calls, withinMs: withinMs, wait: poll)
    }

    func prepareRetry() throws {
        driver.with(0) { client, _ in client.refresh() }
        let limit = now().adding(milliseconds: Self.pauseMs)
        while now() < limit { try poll(until: limit) }
    }

    /// Returns at once if the thread was woken during an operation.
    func idle() {
        if !Swift.exchange(&wasWoken, with: false) { driver.turn(until: .distantFuture, clearing: wakeup) }
    }

    private func poll(until limit: Instant) throws {
        if driver.turn(until: min(limit, now().adding(milliseconds: Self.pauseMs)), clearing: wakeup) {
            wasWoken = true
        }
        try checkCancellation()
        if cluster.viewAge == 0, let reason = driver.handshakeFailure.take() ?? cluster.authenticationFailure
        {
            throw NeedletailError(.accessDenied, reason)
        }
    }
}
