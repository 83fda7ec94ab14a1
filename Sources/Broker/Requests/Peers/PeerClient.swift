import BrokerRuntime
import Client
import Cryptography
import Messages
import Vocabulary
import Wire

/// One of a loop's connections to another broker.
///
/// A broker answers a connection's requests in their order, and one that waits there holds up those behind it. What must not wait for
/// others has a connection of its own.
struct PeerLane: Hashable {
    let broker: BrokerID
    /// The client's connection that it serves; 0: this broker's own business.
    var client: UInt64 = 0
    var purpose = PeerPurpose.replication
}

/// A client of the other brokers, for one loop: speaks Kafka's protocol on connections that it makes when something is asked.
///
/// It owns the connections, the requests under way and their deadlines. A connection that cannot be made is tried again by whoever asks
/// next, after a pause that grows; one that owes an answer for too long is given up, with all that was asked on it. What is asked, and
/// where brokers are found, it does not know: a `Question` comes back with its answer, or with the reason why there is none.
struct PeerClient<Question> {
    typealias Failure = PeerFailure

    enum Effect {
        /// `connected` or `dialFailed` follows.
        case dial(token: UInt64, BrokerID)
        /// The connection has something to send, or is to be closed.
        case touched(BrokerConnection)
        case failed(Question, Failure)
        /// A new connection failed before it could carry a request.
        case handshakeFailed(BrokerID, OutboundSecurity, reason: String)
    }

    struct Answer {
        let question: Question
        let version: Int16
        /// Where the answer's body begins in its frame.
        let bodyAt: Int
    }

    private final class Lane {
        enum State {
            /// Nothing is asked. Goes to `pausing` or `dialing` with the next question.
            case idle
            /// The last attempts have failed; the next waits for its time.
            case pausing
            case dialing(token: UInt64)
            case connected(BrokerConnection)
        }

        struct Asked {
            let question: Question
            var deadline: TimerWheel<Due>.Handle
            /// The time that the caller allowed for the response.
            let timeoutNanoseconds: Int64
            let firstDeadline: Instant
            var isSent = false
        }

        let name: PeerLane
        var state = State.idle
        /// The end of a pause, or of the time that the other side has for its greeting.
        var timer: TimerWheel<Due>.Handle = .none
        var link: Link?
        var asked = [Int: Asked]()
        /// Not sent yet, in their order.
        var queue: [(number: Int, call: any ClientCall, clientID: String?)] = []
        /// The client whose requests the lane forwards.
        var origin: RequestOrigin?
        /// Of a connection that has not been ready yet.
        var security: OutboundSecurity?
        /// When the connection or its handshake last made a step.
        var handshakeAt: Instant?

        init(_ name: PeerLane) { self.name = name }
    }

    private enum Due {
        case lane(PeerLane)
        case question(PeerLane, Int)
    }

    /// How other brokers tell our connections from those of clients (`client_software_name`).
    static var softwareName: String { PeerConnections.softwareName }

    private let clientID: String
    private let clusterID: String
    private var lanes = [PeerLane: Lane]()
    private var dials = [UInt64: PeerLane]()
    private var owners = [UInt64: PeerLane]()  // By connection.
    private var troubles = [BrokerID: (failures: Int, until: Instant)]()
    private var timers: TimerWheel<Due>
    private var effects = WorkList<Effect>()
    private var hasNewDeadline = false
    private var failedBrokers: Set<BrokerID> = []
    private var respondingBrokers: Set<BrokerID> = []
    private var lastToken: UInt64 = 0
    private var lastNumber = 0
    private var chance: SeededGenerator

    /// Pauses between attempts: doubled each time, less up to a half by chance.
    private static var pauseMs: ClosedRange<Int64> { 50...1000 }
    private static var greetingMs: Int64 { 5000 }

    init(clientID: String, clusterID: String, chance: SeededGenerator, now: Instant) {
        (self.clientID, self.clusterID) = (clientID, clusterID)
        self.chance = chance
        timers = TimerWheel(now: now)
    }

    /// When `advance` is due.
    var nextWake: Instant? { timers.nextWake }

    var needsFlush: Bool { hasNewDeadline || !effects.isEmpty }

    mutating func takeEffects() -> [Effect] {
        hasNewDeadline = false
        return effects.take()
    }

    /// The brokers to which a request other than a probe has failed since the last call.
    mutating func takeFailedBrokers() -> Set<BrokerID> {
        defer { failedBrokers = [] }
        return failedBrokers
    }

    mutating func takeRespondingBrokers() -> Set<BrokerID> {
        defer { respondingBrokers = [] }
        return respondingBrokers
    }

    /// In the order of their oldest such requests.
    func lanes(withDeadlineBefore time: Instant) -> [PeerLane] {
        let found = lanes.values.compactMap { lane in
            lane.asked.lazy.filter { $0.value.firstDeadline < time }.map(\.key).min().map { (number: $0, name: lane.name) }
        }
        return found.sorted { $0.number < $1.number }.map(\.name)
    }

    /// Whether the lane's connection has completed its first handshake.
    func isEstablished(_ name: PeerLane) -> Bool { lanes[name].map { $0.link != nil && $0.security == nil } ?? false }

    func handshakeTime(of name: PeerLane) -> Instant? { lanes[name]?.handshakeAt }

    // MARK: - Asking

    /// Sends a request, as soon as there is a connection. What is asked on one lane arrives in its order.
    @inline(never)
    mutating func ask(
        _ question: Question, _ call: any ClientCall, on name: PeerLane, by deadline: Instant, now: Instant,
        forwarding context: RequestContext? = nil
    ) {
        let lane = lanes[name] ?? Lane(name)
        lane.origin = context?.origin
        let clientID = context.map { $0.clientID ?? "" }
        lanes[name] = lane
        lastNumber += 1
        hasNewDeadline = true
        lane.asked[lastNumber] = Lane.Asked(
            question: question, deadline: timers.set(deadline, .question(name, lastNumber)),
            timeoutNanoseconds: deadline - now, firstDeadline: deadline)
        if let frame = lane.link?.reauthenticate(ifDueAt: now, deadline: .distantFuture) { write(frame, on: lane) }
        if lane.link?.state == .ready { return send(call, lastNumber, clientID, on: lane) }
        lane.queue.append((lastNumber, call, clientID))
        if case .idle = lane.state { connect(lane, now: now) }
    }

    @inline(never)
    private mutating func send(_ call: any ClientCall, _ number: Int, _ clientID: String?, on lane: Lane) {
        do throws(ClientError) {
            let frame = try lane.link!.encode(call, token: number, deadline: .distantFuture, clientID: clientID)
            lane.asked[number]!.isSent = true
            write(frame, on: lane)
        } catch {
            fail(number, of: lane, .unsent("\(error)"))
        }
    }

    private mutating func write(_ frame: [UInt8], on lane: Lane) {
        guard case .connected(let connection) = lane.state else { return }
        frame.withUnsafeBytes { connection.output.append($0) }
        effects.append(.touched(connection))
    }

    /// Takes a frame that came on one of the connections.
    /// - Returns: nil when it was no answer to a question. A connection whose answers make no sense is given up.
    mutating func receive(_ frame: RawSpan, on connection: BrokerConnection, now: Instant) -> Answer? {
        guard let name = owners[connection.id], let lane = lanes[name] else { return nil }
        do throws(ClientError) {
            let (waiting, bodyAt) = try lane.link!.match(frame)
            guard waiting.token == Link.greetingToken else {
                let asked = lane.asked.removeValue(forKey: waiting.token)!
                timers.cancel(asked.deadline)
                troubles[name.broker] = nil
                respondingBrokers.insert(name.broker)
                return Answer(question: asked.question, version: waiting.version, bodyAt: bodyAt)
            }
            lane.handshakeAt = now
            let again = try lane.link!.negotiate(frame, bodyAt: bodyAt, waiting, now: now, deadline: .distantFuture)
            if let again { write(again, on: lane) } else { greeted(lane) }
        } catch {
            giveUp(lane, "\(error)", now: now)
        }
        return nil
    }

    private mutating func greeted(_ lane: Lane) {
        lane.security = nil
        timers.cancel(lane.timer)
        lane.timer = .none
        let queue = lane.queue
        lane.queue = []
        for (number, call, clientID) in queue { send(call, number, clientID, on: lane) }
    }

    // MARK: - Connections

    @inline(never)
    private mutating func connect(_ lane: Lane, now: Instant) {
        if let trouble = troubles[lane.name.broker], trouble.until > now, lane.name.purpose != .probe {
            lane.state = .pausing
            lane.timer = timers.set(trouble.until, .lane(lane.name))
            return
        }
        lastToken += 1
        lane.state = .dialing(token: lastToken)
        dials[lastToken] = lane.name
        effects.append(.dial(token: lastToken, lane.name.broker))
    }

    /// - Returns: false when nobody wants the connection any more.
    @_optimize(none)
    mutating func connected(
        _ token: UInt64, _ connection: BrokerConnection, security: OutboundSecurity = .plaintext, entropy: Entropy = .system, now: Instant
    ) -> Bool {
        guard let lane = takeDialing(token) else { return false }
        owners[connection.id] = lane.name
        lane.state = .connected(connection)
        lane.handshakeAt = now
        var hello = ApiVersionsRequest(clientSoftwareName: Self.softwareName, clusterId: clusterID, nodeId: lane.name.broker.value)
        if let origin = lane.origin { (hello.forwardedPrincipal, hello.forwardedAddress) = (origin.principal.name.text, origin.address) }
        lane.link = Link(
            id: LinkID(Int(token)), endpoint: Endpoint(host: connection.peer, port: 0), clientID: clientID, hello: hello,
            login: security.login, entropy: entropy)
        lane.security = security
        lane.timer = timers.set(now.adding(milliseconds: Self.greetingMs), .lane(lane.name))
        // A slow DNS lookup must not use up the time for the response: expiry would close the new connection.
        for (number, _, _) in lane.queue {
            let asked = lane.asked[number]!
            timers.cancel(asked.deadline)
            lane.asked[number]!.deadline = timers.set(
                Instant(nanoseconds: now.nanoseconds + asked.timeoutNanoseconds), .question(lane.name, number))
        }
        write(lane.link!.opened(deadline: .distantFuture), on: lane)
        return true
    }

    @inline(never)
    mutating func dialFailed(_ token: UInt64, _ why: String, now: Instant) {
        guard let lane = takeDialing(token) else { return }
        lane.state = .idle
        failAll(lane, why, now: now)
    }

    private mutating func takeDialing(_ token: UInt64) -> Lane? {
        guard let name = dials.removeValue(forKey: token), let lane = lanes[name], case .dialing(token) = lane.state
        else { return nil }
        return lane
    }

    /// The connection has ended.
    mutating func lost(_ connection: BrokerConnection, now: Instant) {
        guard let name = owners[connection.id], let lane = lanes[name] else { return }
        giveUp(lane, "the connection was closed", now: now)
    }

    @inline(never)
    private mutating func giveUp(_ lane: Lane, _ why: String, now: Instant) {
        if let security = lane.security.take() { effects.append(.handshakeFailed(lane.name.broker, security, reason: why)) }
        // The callers retry, and the kernel must not deliver the first attempt after that.
        if case .connected(let connection) = lane.state, !lane.asked.isEmpty { connection.abort() }
        leave(lane)
        failAll(lane, why, now: now)
    }

    /// Fails the lane's requests without waiting for their deadlines.
    mutating func abandon(_ name: PeerLane, _ why: String, now: Instant) {
        if let lane = lanes[name] { giveUp(lane, why, now: now) }
    }

    /// Forgets an idle lane without closing its connection.
    mutating func detach(_ name: PeerLane) -> BrokerConnection? {
        guard let lane = lanes[name], lane.asked.isEmpty, case .connected(let connection) = lane.state else { return nil }
        timers.cancel(lane.timer)
        (lanes[name], owners[connection.id]) = (nil, nil)
        return connection
    }

    /// Whom the lane served is gone: nothing on it matters any more.
    mutating func close(_ name: PeerLane) {
        guard let lane = lanes.removeValue(forKey: name) else { return }
        leave(lane)
        for asked in lane.asked.values { timers.cancel(asked.deadline) }
    }

    @inline(never)
    private mutating func leave(_ lane: Lane) {
        if case .connected(let connection) = lane.state {
            owners[connection.id] = nil
            connection.close()
            effects.append(.touched(connection))
        }
        timers.cancel(lane.timer)
        lane.timer = .none
        lane.link = nil
        lane.state = .idle
    }

    @inline(never)
    private mutating func failAll(_ lane: Lane, _ why: String, now: Instant) {
        lanes[lane.name] = nil
        lane.queue = []
        if lane.asked.isEmpty { return }
        if lane.name.purpose != .probe { failedBrokers.insert(lane.name.broker) }
        let failures = troubles[lane.name.broker]?.failures ?? 0
        let pause = min(Self.pauseMs.upperBound, Self.pauseMs.lowerBound << Int64(min(failures, 10)))
        let until = now.adding(milliseconds: Int64.random(in: pause / 2...pause, using: &chance))
        troubles[lane.name.broker] = (failures + 1, until)
        for number in lane.asked.keys.sorted() {
            fail(number, of: lane, lane.asked[number]!.isSent ? .unanswered(why) : .unsent(why))
        }
    }

    @inline(never)
    private mutating func fail(_ number: Int, of lane: Lane, _ failure: Failure) {
        let asked = lane.asked.removeValue(forKey: number)!
        timers.cancel(asked.deadline)
        effects.append(.failed(asked.question, failure))
    }

    // MARK: - Time

    mutating func advance(to now: Instant) {
        let due = timers.fire(at: now)
        if due.isEmpty { return }
        // Their handles name nothing from here on.
        for timer in due {
            switch timer {
            case .lane(let name): lanes[name]?.timer = .none
            case .question(let name, let number): lanes[name]?.asked[number]?.deadline = .none
            }
        }
        for timer in due {
            switch timer {
            case .lane(let name): if let lane = lanes[name] { timeIsUp(lane, now: now) }
            case .question(let name, let number):
                guard let lane = lanes[name], let asked = lane.asked[number] else { continue }
                // A re-authentication has no deadline of its own, because it may wait behind a long request.
                let isRenewalStuck = lane.link?.state == .negotiating && lane.security == nil && !lane.asked.values.contains { $0.isSent }
                if asked.isSent || isRenewalStuck {
                    giveUp(lane, "the request timed out", now: now)
                } else {
                    lane.queue.removeAll { $0.number == number }
                    fail(number, of: lane, .unsent("timed out waiting for a connection"))
                }
            }
        }
    }

    private mutating func timeIsUp(_ lane: Lane, now: Instant) {
        switch lane.state {
        case .idle, .dialing: break
        case .pausing: connect(lane, now: now)
        case .connected: if lane.link?.state != .ready { giveUp(lane, "the handshake timed out", now: now) }
        }
    }
}
