package import Authentication
import Messages
package import Vocabulary
package import Wire

/// The connections of one client to the brokers of one cluster, and what it knows of them: opens links as they are
/// needed, sends calls where they belong, keeps the metadata fresh, and notices what takes too long.
///
/// A call ends exactly once: by a reply or by a failure. Nothing is sent twice from here; who asks decides that.
package struct Cluster: Sendable {
    package struct Settings: Sendable {
        package var bootstrap: [Endpoint]
        package var clientID = "needletail"
        package var requestTimeoutMs: Int64 = 30_000
        /// Extends `requestTimeoutMs` while a broker may still be reading acks=0 requests, which a quota can slow down.
        /// A timeout closes the connection, and loses them.
        package var confirmationTimeoutMs: Int64 = 0
        package var connectTimeoutMs: Int64 = 10_000
        package var backoffMinMs: Int64 = 50
        package var backoffMaxMs: Int64 = 1_000
        package var metadataAgeMaxMs: Int64 = 300_000
        /// Whether a topic we ask for may come into being by that.
        package var allowsTopicCreation = false
        package var sasl: SASLLogin?
        /// Whether the brokers of the last metadata are tried when the bootstrap addresses fail.
        package var fallsBackToKnownBrokers = false
        /// The bootstrap addresses are controller listeners (KIP-919), so the view holds the voters and no topics.
        package var usesControllers = false
        /// A broker with stale metadata then describes the cluster as it knew it, and does not send the client away.
        package var acceptsStaleMetadata = false
        /// Asks other brokers about one that is silent, and ignores metadata with older leader epochs (KIP-320).
        package var failsOverEarly: Bool = false
        /// For so long, failed logins count as an outage: before the first has succeeded, and after.
        package var loginGraceMs: (first: Int64, later: Int64) = (0, 0)

        package init(bootstrap: [Endpoint]) { self.bootstrap = bootstrap }
    }
    /// The `client_software_name` that stands for `acceptsStaleMetadata`.
    package static let adminSoftwareName = "needletail-admin"
    /// Addresses of brokers that Metadata omits because they are fenced.
    package var unlistedBrokers: [BrokerID: Endpoint] = [:]
    /// If set, the broker that `.any` stands for.
    package var preferredBroker: BrokerID?
    /// A bootstrap broker has listed only other brokers and closed the connection, as one with stale metadata does.
    var wasRedirected = false

    package enum Target: Hashable, Sendable {
        case any, controller, broker(BrokerID)
        /// A second connection, so that a coordinator's requests do not wait behind records.
        case coordinator(BrokerID)

        var broker: BrokerID? {
            switch self {
            case .broker(let id), .coordinator(let id): id
            case .any, .controller: nil
            }
        }
    }

    /// A response's body, copied out of its frame.
    package struct Response: Sendable {
        package let body: [UInt8]
        package let version: Int16

        package func read<R: Message>(as type: R.Type) throws(ClientError) -> R {
            var at = 0
            do throws(WireError) { return try R(body.span.bytes, &at, version: version) } catch {
                throw .malformed("\(R.self): \(error)")
            }
        }
    }
    package struct Failure: Equatable, Sendable {
        package let token: Int
        package let error: ClientError
        /// False if the broker certainly has not got the request.
        package var isSent: Bool = true
    }
    /// The answer to the call of that token; its body begins at `bodyAt` in the frame just received.
    package struct Reply: Equatable, Sendable {
        package let token: Int
        package let apiKey: Int16
        package let version: Int16
        package let bodyAt: Int
    }
    struct Queued: Sendable { let call: any ClientCall; let token: Int; let deadline: Instant }
    struct Peer: Sendable {
        var link: LinkID?
        var queue: [Queued] = []
        var failures = 0
        var retryAt: Instant?
        /// Since when every attempt to connect has failed, or not ended.
        var dialing: (since: Instant, failure: String?)?
    }

    package let settings: Settings
    package internal(set) var view = ClusterView()
    /// Counts the Metadata answers taken over.
    package internal(set) var viewAge = 0
    /// Set once every bootstrap address was tried and none answered; nil again as soon as one does.
    package internal(set) var unreachable: String?
    /// Set when SASL fails on any link, until it succeeds on one.
    package internal(set) var authenticationFailure: String?

    /// Counts the requests that were sent, and whose connection ended before their response.
    package internal(set) var lostRequestCount: Int = 0

    var effects: [LinkEffect] = []
    var failures: [Failure] = []
    /// The tokens of the calls without a response that have gone to a connection. Nil if the owner does not take them.
    var sentTokens: [Int]?
    /// They got calls without a response since the last `confirmSends`.
    var unconfirmed: Set<Target> = []
    var unconfirmedBytes: Int = 0
    var confirmationCount: Int = 0
    package internal(set) var failedConfirmationCount: Int = 0
    var links: [LinkID: Link] = [:]
    var owners: [LinkID: Target] = [:]
    var peers: [Target: Peer] = [:]
    var results: [Int: Result<Response, ClientError>] = [:]
    /// The tokens of `call` whose results are still wanted.
    var awaited: Set<Int> = []
    private var lastCall: Int = Cluster.firstCallToken
    var loginFailedSince: Instant?
    var detector: SilenceDetector = SilenceDetector()
    var lastLink = 0
    var bootstrapTurn = 0
    var bootstrapFailures = 0
    var topics: Set<ExactText> = []
    var allTopics = false
    var metadata = MetadataState()

    struct MetadataState: Sendable {
        var isWanted = true
        var isAsking = false
        var notBefore = Instant(nanoseconds: .min)
        var receivedAt: [BrokerID: Instant] = [:]
        var freshUntil = Instant(nanoseconds: .min)
        var failures = 0
    }
    static let metadataToken = -2
    static let confirmationToken = -3
    static let firstCallToken: Int = 1 << 60

    package init(_ settings: Settings) {
        invariant(!settings.bootstrap.isEmpty, "no bootstrap address")
        self.settings = settings
    }

    // MARK: What the owner asks

    /// Whether a broker has accepted a connection and not yet responded on it.
    package var isNegotiating: Bool { links.values.contains { $0.state == .negotiating } }

    /// Topics whose leaders must be known.
    package mutating func follow(_ names: some Sequence<String>) {
        for name in names where topics.insert(name.exact).inserted { metadata.isWanted = true }
    }

    package var isFetchingMetadata: Bool { metadata.isAsking }

    /// Replaces the followed topics, and forgets the others.
    /// - Parameter names: nil for all.
    package mutating func followOnly(_ names: [String]?) {
        (topics, allTopics, metadata.isWanted) = (Set((names ?? []).map(\.exact)), names == nil, true)
        view.forgetTopics(except: topics)
    }

    package mutating func followAllTopics() {
        allTopics = true
        metadata.isWanted = true
    }

    /// The picture is old: ask again, at the soonest after the backoff.
    package mutating func refresh() { metadata.isWanted = true }

    /// For a caller that waits for the answer. The backoff grows while any followed topic is missing, and must not delay it.
    package mutating func refreshSoon(at now: Instant) {
        metadata.isWanted = true
        metadata.notBefore = min(metadata.notBefore, now.adding(milliseconds: settings.backoffMinMs))
    }

    /// Sends the call, or keeps it until the connection is there. Tokens of the caller's are 0 and up.
    package mutating func send(_ call: any ClientCall, to target: Target, token: Int, at now: Instant) {
        let timeoutMs: Int64 = max(settings.requestTimeoutMs, hasUnconfirmedSends ? settings.confirmationTimeoutMs : 0)
        enqueue(Queued(call: call, token: token, deadline: now.adding(milliseconds: timeoutMs)), to: target, at: now)
    }

    /// Like `send`, but the result is kept for `takeResult`, so that several machines can share the connections.
    package mutating func call(_ call: any ClientCall, to target: Target, at now: Instant) -> Int {
        lastCall += 1
        awaited.insert(lastCall)
        send(call, to: target, token: lastCall, at: now)
        return lastCall
    }

    /// Produce requests with acks=0 would be lost with the socket's buffer if the process ended now.
    package var hasUnconfirmedSends: Bool { !unconfirmed.isEmpty || confirmationCount > 0 }

    /// Follows them with a request whose response shows that the broker has read them.
    package mutating func confirmSends(at now: Instant) {
        unconfirmedBytes = 0
        for target in exchange(&unconfirmed, with: []).sorted(by: { $0.broker ?? .none < $1.broker ?? .none }) {
            confirmationCount += 1
            send(MessageCall(ApiVersionsRequest(), versionMax: 0), to: target, token: Self.confirmationToken, at: now)
        }
    }

    package mutating func takeResult(_ token: Int) -> Result<Response, ClientError>? { results.removeValue(forKey: token) }

    /// Discards the result of a `call`.
    package mutating func abandon(_ token: Int) {
        awaited.remove(token)
        results[token] = nil
    }

    /// What was asked of the world since the last call of this.
    package mutating func takeEffects(at now: Instant) -> [LinkEffect] {
        if settings.failsOverEarly, let due = checkSilence(at: now) { effects.append(.wake(at: due)) }
        askForMetadata(at: now)
        // Requests have failed after their owner last looked.
        if settings.failsOverEarly, !failures.isEmpty || !results.isEmpty { effects.append(.wake(at: now)) }
        if let due = nextDue(after: now) { effects.append(.wake(at: due)) }
        defer { effects = [] }
        return effects
    }

    package mutating func takeFailures() -> [Failure] {
        defer { failures = [] }
        return failures
    }

    package mutating func closeAll() {
        for id in links.keys.sorted() { effects.append(.close(id)) }
        links = [:]
        owners = [:]
        peers = [:]
    }

    // MARK: What the world tells

    package mutating func step(_ event: LinkEvent, at now: Instant) {
        switch event {
        case .resolving(let id):
            guard let owner = owners[id] else { return }
            peers[owner]?.retryAt = now.adding(milliseconds: settings.connectTimeoutMs)
            expire(at: now)
        case .opened(let id):
            guard links[id] != nil else { return }
            effects.append(.send(id, links[id]!.opened(deadline: now.adding(milliseconds: greetingMs(on: id)))))
        case .closed(let id, let reason): lost(id, .unreachable(reason), at: now)
        case .woke: expire(at: now)
        }
        connectWhereWanted(at: now)
    }

    /// A broker's process may hang while the system takes connections for it: where there are others to ask, it is not waited for long.
    private func greetingMs(on id: LinkID) -> Int64 {
        guard owners[id] == .any, settings.bootstrap.count > 1 else { return settings.requestTimeoutMs }
        return min(settings.requestTimeoutMs, Self.greetingMs << Int64(min(bootstrapFailures / settings.bootstrap.count, 5)))
    }

    private static let greetingMs: Int64 = 2000

    /// - Returns: the reply, nil when the frame was the cluster's own business.
    package mutating func receive(_ frame: RawSpan, on id: LinkID, at now: Instant) -> Reply? {
        guard links[id] != nil else { return nil }
        do throws(ClientError) {
            let (waiting, bodyAt) = try links[id]!.match(frame)
            links[id]!.heardAt = now
            switch waiting.token {
            case Link.greetingToken:
                let deadline = now.adding(milliseconds: settings.requestTimeoutMs)
                let more = try links[id]!.negotiate(frame, bodyAt: bodyAt, waiting, now: now, deadline: deadline)
                if let more { effects.append(.send(id, more)) } else { ready(id, at: now) }
                return nil
            case Self.metadataToken:
                try takeMetadata(frame, bodyAt: bodyAt, version: waiting.version, on: id, at: now)
                return nil
            case Self.confirmationToken:
                confirmationCount -= 1
                return nil
            case Self.firstCallToken...:
                if awaited.remove(waiting.token) != nil {
                    results[waiting.token] = .success(Response(body: copy(frame, bodyAt..<frame.byteCount), version: waiting.version))
                }
                return nil
            default:
                return Reply(
                    token: waiting.token, apiKey: waiting.apiKey, version: waiting.version, bodyAt: bodyAt)
            }
        } catch {
            effects.append(.close(id))
            lost(id, error, at: now)
            return nil
        }
    }
}
