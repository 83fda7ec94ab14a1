package import Admin
import ArgumentParser
package import Client
import ClientRuntime
package import Messages
package import Vocabulary
package import Wire

/// One question after the other to a cluster, each answered before the next: what administration needs.
package final class AdminSession: MetadataConnection {
    package var coordinators: [AdminRoute: BrokerID]? = [:]
    private let driver: AdminDriver
    private let timeoutMs: Int64
    private let bootstrap: String
    /// While set, a failed TLS handshake or authentication fails only the calls to that broker.
    private var toleratesRefusals = false
    private let check: TargetCheck
    private var needsCheck = true
    /// While set, the owner handles outages: a call that gets no response within this time throws a retriable
    /// `ClientError` and prints nothing. An interrupt throws `Interrupted` once, so that the owner can still clean up.
    package var outageTimeoutMs: Int64?
    private var hasThrownInterrupt = false

    package struct Interrupted: Error {}

    /// - Parameter requiredClientID: overrides even the `client.id` of `--command-config`.
    /// - Parameter acceptsStaleMetadata: false for a session that must follow leaders and coordinators to other brokers.
    package init(
        _ options: ConnectionOptions, clientID: String = "needletail-admin", requiredClientID: String? = nil, usesControllers: Bool = false,
        acceptsStaleMetadata: Bool = true, knownBrokers: [Endpoint] = []
    ) throws {
        var settings = try options.settings(clientID: clientID)
        settings.clientID = requiredClientID ?? settings.clientID
        settings.usesControllers = usesControllers
        settings.bootstrap += knownBrokers
        settings.acceptsStaleMetadata = acceptsStaleMetadata
        driver = SocketDriver([AdminClient(settings)], tls: try options.config.load().kafkaTLS)
        timeoutMs = options.requestTimeout
        bootstrap = try options.servers()
        check = try options.target()
    }

    package var usesControllers: Bool { driver.machines[0].cluster.settings.usesControllers }
    package var view: ClusterView { driver.machines[0].cluster.view }

    package var isInterrupted: Bool { driver.isInterrupted }
    package var retryMs: Int64 { outageTimeoutMs == nil ? timeoutMs : 0 }
    package var currentTime: Instant { now() }
    package var lostRequestCount: Int { driver.machines[0].cluster.lostRequestCount }

    package func didAssumeSuccess() {
        complain("warning: a response was lost, and the retry found the change in place; if it was there before, the command changed nothing")
    }

    package func prepareRetry() throws {
        driver.with(0) { client, _ in
            client.cluster.preferredBroker = nil
            client.refresh()
        }
        try pause()
    }

    /// For a request whose impact depends on its purpose.
    package func allow(_ impact: Impact) throws { try check.allow(impact) }

    package func confirm(_ action: String) throws { try check.confirm(action) }

    /// Lets calls reach brokers that Metadata omits because they are fenced.
    package func addUnlisted(_ brokers: [DescribeClusterResponse.DescribeClusterBroker]) {
        driver.with(0) { client, _ in
            for broker in brokers { client.cluster.unlistedBrokers[BrokerID(broker.brokerId)] = Endpoint(host: broker.host, port: broker.port) }
        }
    }

    /// Sends the calls for any broker to this one.
    package func prefer(_ id: BrokerID) { driver.with(0) { client, _ in client.cluster.preferredBroker = id } }

    /// For requests that change only what the command itself owns.
    package func waiveConfirmation() { needsCheck = false }

    /// Waits for a Metadata answer that was asked for after this call, so that the controller and leaders are known.
    /// - Parameter topics: nil asks for all.
    @discardableResult
    package func refresh(topics: [String]? = []) throws -> ClusterView {
        let age = driver.machines[0].cluster.viewAge
        driver.with(0) { client, _ in
            if let topics { client.follow(topics) } else { client.followAllTopics() }
            client.cluster.refreshSoon(at: now())
        }
        let limit = now().adding(milliseconds: outageTimeoutMs ?? timeoutMs)
        while driver.machines[0].cluster.viewAge == age { try turn(until: limit) }
        return view
    }

    /// - Returns: nil if the call fails, for reports that can do without one broker's response.
    package func callIfReachable<Request: RequestMessage>(
        _ request: Request, to target: Cluster.Target, versionMax: Int16
    ) -> Request.Response? {
        try? exchange([(MessageCall(request, versionMax: versionMax), target)], withinMs: detailTimeoutMs)[0].get()
    }

    var detailTimeoutMs: Int64 { outageTimeoutMs ?? timeoutMs }

    /// Sends a request to several brokers at once. One that does not respond in time yields `.timedOut`.
    /// - Parameter withinMs: excludes the time spent waiting for DNS.
    package func callEach<Request: RequestMessage>(
        _ request: Request, to targets: [Cluster.Target], withinMs: Int64
    ) throws -> [Result<Request.Response, ClientError>] {
        try exchange(targets.map { (MessageCall(request), $0) }, withinMs: withinMs)
    }

    package func exchange<Request: RequestMessage>(
        _ calls: [(MessageCall<Request>, Cluster.Target)], withinMs optionalMs: Int64?
    ) throws -> [Result<Request.Response, ClientError>] {
        for (call, _) in calls where needsCheck { try check.allow(Impact(call.request)) }
        if driver.machines[0].cluster.viewAge == 0 { try refresh() }
        toleratesRefusals = optionalMs != nil
        defer { toleratesRefusals = false }
        let results: [Result<Request.Response, ClientError>] = try driver.responses(to: calls, withinMs: optionalMs ?? detailTimeoutMs + 1000, wait: poll)
        for case ((_, let target), .failure) in zip(calls, results) where optionalMs != nil && outageTimeoutMs == nil {
            reach.callFailed(to: target, driver.machines[0].cluster)
        }
        for case .success(let response) in results where optionalMs == nil {
            guard let code = (response as? any ClusterScopedResponse)?.errorCode else { continue }
            if ErrorCode.of(code).isAuthorizationFailure { try ClientError.check(code) }
        }
        return results
    }

    /// Fails early when the bootstrap brokers accept connections but do not respond, as while they wait for a quorum.
    package func requireStartedBroker() throws {
        let limit = now().adding(milliseconds: timeoutMs)
        // The client tries each address for two seconds.
        let patienceMs = 3000 + 2000 * Int64(driver.machines[0].cluster.settings.bootstrap.count)
        var silentSince: Instant?
        while driver.machines[0].cluster.viewAge == 0 {
            if driver.isResolving { silentSince = nil }
            if driver.machines[0].cluster.isNegotiating {
                let since = silentSince ?? now()
                silentSince = since
                if now() >= since.adding(milliseconds: patienceMs) {
                    throw Failure.unavailable(
                        "no response from \(bootstrap), which accepts connections. The broker may be starting, or waiting for a quorum; "
                            + "check its /ready endpoint. \(ClusterDiagnosis.noQuorumRemedy)")
                }
            }
            try turn(until: limit, wakingAt: now().adding(milliseconds: Self.pauseMs))
        }
    }

    /// The interruptible wait before a retry.
    package func pause() throws {
        let limit = now().adding(milliseconds: Self.pauseMs)
        while now() < limit { try poll(until: limit) }
    }

    private static let pauseMs: Int64 = 100
    private var reach: ReachWarnings = ReachWarnings()

    private func turn(until limit: Instant, wakingAt wake: Instant = .distantFuture) throws {
        try poll(until: min(limit, wake))
        guard now() >= limit else { return }
        if outageTimeoutMs != nil { throw ClientError.timedOut }
        let cause = driver.isResolving ? "a DNS lookup has not finished" : "it may be waiting for a quorum, so check its log or /ready"
        throw Failure.unavailable("no response from \(bootstrap) within \(timeoutMs) ms; \(cause)")
    }

    private func poll(until limit: Instant) throws {
        driver.turn(until: min(limit, reach.nextCheck))
        reach.check(driver.machines[0].cluster)
        if driver.isInterrupted, outageTimeoutMs == nil { throw ExitCode(130) }
        if driver.isInterrupted, !hasThrownInterrupt {
            hasThrownInterrupt = true
            throw Interrupted()
        }
        if toleratesRefusals {
            driver.handshakeFailure = nil
        } else if driver.machines[0].cluster.viewAge == 0 {
            try driver.requireAccess(driver.machines[0].cluster)
        } else if let failure = driver.handshakeFailure {
            throw Failure.failed(failure)
        }
        if outageTimeoutMs == nil, let reason = driver.machines[0].cluster.unreachable {
            throw Failure.unavailable(reason)
        }
    }
}
