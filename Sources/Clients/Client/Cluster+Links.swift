import Messages
package import Vocabulary

/// Opening, losing and filling links.
extension Cluster {
    mutating func enqueue(_ item: Queued, to target: Target, at now: Instant) {
        let place = resolve(target, at: now)
        if !item.call.expectsReply { unconfirmed.insert(place) }
        if let id = peers[place]?.link, !links[id]!.awaitsBroker { links[id]!.heardAt = now }
        if let id = peers[place]?.link, let frame = links[id]!.reauthenticate(ifDueAt: now, deadline: item.deadline) {
            effects.append(.send(id, frame))
        }
        if let id = peers[place]?.link, links[id]!.state == .ready {
            transmit(item, on: id)
        } else {
            peers[place, default: Peer()].queue.append(item)
            connectWhereWanted(at: now)
        }
    }

    /// Where a call goes. `any` is a broker that answers already, else one of the bootstrap addresses.
    private func resolve(_ target: Target, at now: Instant) -> Target {
        switch target {
        case .broker, .coordinator: return target
        case .controller:
            return view.brokers[view.controller] == nil ? resolve(.any, at: now) : .broker(view.controller)
        case .any:
            if let preferredBroker { return .broker(preferredBroker) }
            if settings.failsOverEarly { return detector.responsiveTarget(in: self, at: now) ?? .any }
            let ready = links.values.filter { $0.state == .ready }.min { $0.id < $1.id }
            return ready.flatMap { owners[$0.id] } ?? .any
        }
    }

    private mutating func transmit(_ item: Queued, on id: LinkID) {
        do throws(ClientError) {
            let frame = try links[id]!.encode(item.call, token: item.token, deadline: item.deadline)
            effects.append(.send(id, frame))
            guard !item.call.expectsReply else { return }
            sentTokens?.append(item.token)
            unconfirmedBytes += frame.count
        } catch {
            fail(item.token, error)
        }
    }

    mutating func fail(_ token: Int, _ error: ClientError, isSent: Bool = true) {
        if token == Self.metadataToken {
            metadata.isAsking = false
            metadata.isWanted = true
            metadata.failures += 1
        } else if token == Self.confirmationToken {
            (confirmationCount, failedConfirmationCount) = (confirmationCount - 1, failedConfirmationCount + 1)
        } else if token >= Self.firstCallToken {
            if awaited.remove(token) != nil { results[token] = .failure(error) }
        } else {
            failures.append(Failure(token: token, error: error, isSent: isSent))
        }
    }

    mutating func ready(_ id: LinkID, at now: Instant) {
        guard let owner = owners[id] else { return }
        unreachable = nil
        (authenticationFailure, loginFailedSince) = (nil, nil)
        bootstrapFailures = 0
        peers[owner]?.failures = 0
        peers[owner]?.retryAt = nil
        peers[owner]?.dialing = nil
        let queue = peers[owner]?.queue ?? []
        peers[owner]?.queue = []
        for item in queue { transmit(item, on: id) }
    }

    @_optimize(none)
    mutating func lost(_ id: LinkID, _ error: ClientError, at now: Instant) {
        guard let link = links.removeValue(forKey: id), let owner = owners.removeValue(forKey: id) else {
            return
        }
        var peer = peers[owner] ?? Peer()
        peer.link = nil
        peer.failures += 1
        let backoff = backoffMs(failures: peer.failures)
        peer.retryAt = now.adding(milliseconds: backoff)
        lostRequestCount += link.waitingTokens.count { $0 >= 0 }
        let tokens = link.waitingTokens + peer.queue.map(\.token)
        peer.queue = []
        if case .authentication = error { peer.dialing = nil } else { peer.dialing?.failure = "\(error)" }
        peers[owner] = peer
        // A response on a new connection would prove nothing.
        if unconfirmed.remove(owner) != nil, link.state == .ready { failedConfirmationCount += 1 }
        if owner == .any { bootstrapLost(link, error) }
        var error = error
        if case .unreachable = error, peer.dialing != nil, owner.broker != nil { error = .unreachable("cannot reach \(link.endpoint): \(error)") }
        if case .authentication(let reason) = error {
            loginFailedSince = loginFailedSince ?? now
            let graceMs = viewAge == 0 ? settings.loginGraceMs.first : settings.loginGraceMs.later
            if now.milliseconds(since: loginFailedSince ?? now) >= graceMs { authenticationFailure = "\(link.endpoint): \(reason)" } else { error = .unreachable(reason) }
        }
        detector.rotate()
        // Several dead brokers must not postpone the request in turn.
        if !exchange(&metadata.isWanted, with: true) || tokens.contains(Self.metadataToken) {
            metadata.notBefore = max(metadata.notBefore, now.adding(milliseconds: backoff))
        }
        let sentCount: Int = link.waitingTokens.count
        for (index, token) in tokens.enumerated() { fail(token, error, isSent: index < sentCount) }
    }

    /// A line for each broker whose advertised address has given no working connection for a while, although requests wait for one.
    package func unreachableBrokers(at now: Instant) -> [BrokerID: String] {
        peers.reduce(into: [:]) { found, entry in
            guard let since = entry.value.dialing?.0, now.milliseconds(since: since) >= 4000, !entry.value.queue.isEmpty, let id = entry.key.broker
            else { return }
            found[id] = reachProblem(of: entry.key)
        }
    }

    /// Nil if the last connection to that broker has worked.
    package func reachProblem(of target: Target) -> String? {
        guard let (_, failure) = peers[target]?.dialing, let id = target.broker, let address = view.brokers[id] else { return nil }
        return "cannot reach broker \(id) at \(address) from here: \(failure ?? "no response"); check that it runs, and its advertised.listeners"
    }

    /// Fails the target's calls, sent or not. The next call connects without a backoff.
    package mutating func disconnect(_ target: Target) {
        guard let peer = peers.removeValue(forKey: target) else { return }
        var tokens = peer.queue.map(\.token)
        if let id = peer.link, let link = links.removeValue(forKey: id) {
            (owners[id], tokens) = (nil, link.waitingTokens + tokens)
            effects.append(.close(id))
        }
        for token in tokens { fail(token, .unreachable("the request was cancelled")) }
    }

    func isReady(_ target: Target) -> Bool { peers[target]?.link.flatMap { links[$0]?.state } == .ready }

    private mutating func bootstrapLost(_ link: Link, _ error: ClientError) {
        bootstrapTurn += 1
        bootstrapFailures += 1
        if link.state == .ready, !view.brokers.isEmpty, !view.brokers.values.contains(link.endpoint) { wasRedirected = true }
        // Where there are several, none was waited for long: it may be slow.
        if settings.bootstrap.count > 1, case .timedOut = error { return }
        if link.state != .ready, bootstrapFailures >= bootstrapCandidates.count {
            let remedy =
                switch (link.state, error) {
                case (.connecting, _): "; is the broker running?"
                case (_, .authentication): ""
                case (_, .timedOut): "; it may be waiting for a quorum, so check its log or /ready"
                default: "; check that the port is a Kafka client listener"
                }
            unreachable = "cannot reach \(link.endpoint): \(error)\(remedy)"
        }
    }

    func backoffMs(failures: Int) -> Int64 {
        min(settings.backoffMaxMs, settings.backoffMinMs << Int64(min(max(failures - 1, 0), 16)))
    }

    /// An advertised address may be shared, or lead to another broker or cluster. So the first request names the intended one.
    private func hello(to target: Target) -> ApiVersionsRequest {
        var hello = ApiVersionsRequest()
        if settings.acceptsStaleMetadata { hello.clientSoftwareName = Self.adminSoftwareName }
        if let id = target.broker { (hello.clusterId, hello.nodeId) = (view.clusterID, id.value) }
        return hello
    }

    /// Opens a link wherever calls wait for one and the backoff is over.
    mutating func connectWhereWanted(at now: Instant) {
        guard peers.values.contains(where: { $0.link == nil && !$0.queue.isEmpty }) else { return }
        for (target, peer) in peers.sorted(by: { order($0.key) < order($1.key) })
        where peer.link == nil && !peer.queue.isEmpty && (peer.retryAt ?? now) <= now {
            guard let endpoint = endpoint(of: target) else {
                let queue = peer.queue
                peers[target]!.queue = []
                metadata.isWanted = true
                for item in queue { fail(item.token, .unreachable("the broker is not in the cluster metadata")) }
                continue
            }
            lastLink += 1
            let id = LinkID(lastLink)
            links[id] = Link(
                id: id, endpoint: endpoint, clientID: settings.clientID, hello: hello(to: target), login: settings.sasl)
            (owners[id], links[id]!.heardAt) = (target, now)
            peers[target]!.link = id
            if peer.dialing == nil || now.milliseconds(since: peer.retryAt ?? now) > 2000 { peers[target]!.dialing = (now, nil) }
            peers[target]!.retryAt = now.adding(milliseconds: settings.connectTimeoutMs)
            effects.append(.connect(id, host: endpoint.host, port: endpoint.port))
        }
    }

    private func endpoint(of target: Target) -> Endpoint? {
        switch target {
        case .broker(let id), .coordinator(let id): view.brokers[id] ?? unlistedBrokers[id]
        case .any, .controller: bootstrapCandidates[bootstrapTurn % bootstrapCandidates.count]
        }
    }

    private var bootstrapCandidates: [Endpoint] {
        guard settings.fallsBackToKnownBrokers || wasRedirected else { return settings.bootstrap }
        return settings.bootstrap + view.brokers.keys.sorted().map { view.brokers[$0]! }.filter { !settings.bootstrap.contains($0) }
    }

    private func order(_ target: Target) -> Int {
        target.broker.map { 2 * Int($0.value) + (target == .broker($0) ? 0 : 1) } ?? -1
    }

    /// Breaks links that answer nothing in time, and fails what waited too long for a link.
    mutating func expire(at now: Instant) {
        let mayBeLate = links.values.contains { $0.state == .connecting || $0.deadline ?? .distantFuture <= now }
        guard mayBeLate || peers.values.contains(where: { !$0.queue.isEmpty }) else { return }
        for id in links.keys.sorted() {
            let link = links[id]!
            let isOpeningLate =
                link.state == .connecting
                && (owners[id].flatMap { peers[$0]?.retryAt } ?? .distantFuture) <= now
            guard isOpeningLate || (link.deadline ?? .distantFuture) <= now else { continue }
            effects.append(.close(id))
            lost(id, isOpeningLate ? .unreachable("the connection attempt timed out") : .timedOut, at: now)
        }
        for target in peers.keys.sorted(by: { order($0) < order($1) }) {
            let late = peers[target]!.queue.filter { $0.deadline <= now }
            guard !late.isEmpty else { continue }
            peers[target]!.queue.removeAll { $0.deadline <= now }
            for item in late { fail(item.token, .timedOut, isSent: false) }
        }
    }

    /// When `woke` is wanted next.
    func nextDue(after now: Instant) -> Instant? {
        var due = Instant.distantFuture
        for link in links.values { if let deadline = link.deadline { due = min(due, deadline) } }
        for peer in peers.values {
            if peer.link != nil || !peer.queue.isEmpty, let at = peer.retryAt, at > now { due = min(due, at) }
            for item in peer.queue { due = min(due, item.deadline) }
        }
        if metadata.isWanted, !metadata.isAsking { due = min(due, max(metadata.notBefore, now)) }
        if settings.failsOverEarly, metadata.freshUntil > now { due = min(due, metadata.freshUntil) }
        return due == .distantFuture ? nil : due
    }
}
