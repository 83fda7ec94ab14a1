package import BrokerRuntime
package import Client
import HashTreeCollections
import Metadata
import Partitions
package import Vocabulary
package import Wire

package enum PeerFailure: Error, Equatable {
    /// The request did not leave this broker.
    case unsent(String)
    /// The request was sent, and may have taken effect.
    case unanswered(String)

    package var reason: String {
        switch self {
        case .unsent(let reason), .unanswered(let reason): reason
        }
    }
}

/// A broker handles a connection's requests one at a time, so each purpose has its own connection.
package struct PeerPurpose: Hashable, Sendable {
    package static let replication: PeerPurpose = PeerPurpose("replication")
    package static let catchUp: PeerPurpose = PeerPurpose("catchUp")
    package static let stream: PeerPurpose = PeerPurpose("stream")
    package static let repair: PeerPurpose = PeerPurpose("repair")
    package static let verification: PeerPurpose = PeerPurpose("verification")
    package static let markers: PeerPurpose = PeerPurpose("markers")
    package static let forwarding: PeerPurpose = PeerPurpose("forwarding")
    package static let probe: PeerPurpose = PeerPurpose("probe")

    private let id: Int

    /// Features declare their own. Equal names share a connection.
    package init(_ name: String) { id = name.utf8.reduce(0) { $0 &* 131 &+ Int($1) } }
}

/// One data loop's connections to the other brokers.
package final class PeerConnections: LoopService {
    /// A response body. The memory is valid only during the completion.
    package struct Response {
        package let frame: UnsafeRawBufferPointer
        package let bodyAt: Int
        package let version: Int16
    }

    package typealias Completion = (Result<Response, PeerFailure>) -> Void

    /// The `client_software_name` with which a connection asks to be treated as a broker's.
    package static let softwareName: String = "needletail-broker"
    package static let adminSoftwareName: String = Cluster.adminSoftwareName
    /// Added to the time that a request may wait by its own terms. Clients give up after 30 s or more.
    private static let responseMs: Int64 = 10_000
    /// A response that is this late makes its link suspect.
    private static let overdueMs: Int64 = 500
    /// Limits for the forwarded acks=0 requests of clients that have disconnected.
    private static let drainMs: Int64 = 30_000
    private static let drainingBytesMax: Int = 64 << 20
    private static let drainingCountMax: Int = 1024

    package let frameLengths: ClosedRange<Int>
    private let loop: LoopEnvironment
    private var client: PeerClient<Completion>
    private var dialer: PeerDialer
    /// The brokers that each client connection has forwarded requests to.
    private var forwardedTo: [UInt64: Set<BrokerID>] = [:]
    /// Closed client connections whose acks=0 requests are still on their way.
    private var draining: [UInt64: (connection: BrokerConnection, bytes: Int, timer: LoopTimers.Timer)] = [:]
    private var drainingBytes: Int = 0
    private var activeBrokers: (topologyVersion: UInt64, ids: Set<BrokerID>) = (0, [])

    package init(loop: LoopEnvironment, seed: UInt64) {
        self.loop = loop
        dialer = PeerDialer(loop: loop)
        frameLengths = 4...max(EncodedResponse.bytesMax, 2 * loop.broker.config.socketRequestMaxBytes)
        client = PeerClient(
            clientID: "broker-\(loop.nodeID)", clusterID: loop.broker.clusterID,
            chance: SeededGenerator(seed: seed), now: loop.now)
    }

    // MARK: - Requests

    /// Sends a request of this broker's own. `completion` is never called before this returns.
    package func send(
        _ call: any ClientCall, to broker: BrokerID, for purpose: PeerPurpose, waitMs: Int32 = 0,
        completion: @escaping Completion
    ) {
        let lane = PeerLane(broker: broker, purpose: purpose)
        client.ask(completion, call, on: lane, by: deadline(waitMs), now: loop.now)
    }

    /// - Parameter completion: receives nil if there is no valid response.
    package func call<Request: RequestMessage>(
        _ request: Request, versionMax: Int16 = .max, to broker: BrokerID, for purpose: PeerPurpose,
        completion: @escaping (Request.Response?) -> Void
    ) {
        send(MessageCall(request, versionMax: versionMax), to: broker, for: purpose) {
            completion(try? Self.decode($0).get())
        }
    }

    /// Sends a client's request under the client's identity. Each client connection gets its own connections,
    /// which keeps its requests in order and lets its long polls delay no other client.
    /// - Parameter completion: not called if the client's connection closes first, unless that has sent acks=0.
    package func forward<Message: ResponseMessage>(
        _ call: any ClientCall, for context: RequestContext, to broker: BrokerID, waitMs: Int32,
        completion: @escaping (Result<Message, PeerFailure>) -> Void
    ) {
        loop.counters.forwardedRequests += 1
        enqueue(call, for: context, to: broker, waitMs: waitMs) { [unowned self] response in
            let result: Result<Message, PeerFailure> = Self.decode(response)
            if case .failure = result { loop.counters.forwardingErrors += 1 }
            completion(result)
            if let id = context.origin.connection?.number, draining[id]?.connection.bytesAtPeers == 0 {
                closeLanes(of: id)
            }
        }
    }

    /// Sends a request only because its arrival ends the long poll before it.
    package func interrupt(with call: any ClientCall, for context: RequestContext, at broker: BrokerID) {
        enqueue(call, for: context, to: broker, waitMs: 0) { _ in }
    }

    @inline(never)
    private func enqueue(
        _ call: any ClientCall, for context: RequestContext, to broker: BrokerID, waitMs: Int32,
        completion: @escaping Completion
    ) {
        guard let id = context.origin.connection, id.loop == loop.id else {
            invariantFailed("only a connection's own loop forwards its requests")
        }
        forwardedTo[id.number, default: []].insert(broker)
        let lane = PeerLane(broker: broker, client: id.number, purpose: .forwarding)
        client.ask(completion, call, on: lane, by: deadline(waitMs), now: loop.now, forwarding: context)
    }

    private func deadline(_ waitMs: Int32) -> Instant {
        loop.now.adding(milliseconds: Int64(max(0, waitMs)) + Self.responseMs)
    }

    private static func decode<Message: ResponseMessage>(_ result: Result<Response, PeerFailure>) -> Result<
        Message, PeerFailure
    > {
        result.flatMap { response in
            var at = response.bodyAt
            do throws(WireError) {
                return .success(try Message(response.frame.bytes, &at, version: response.version))
            } catch {
                return .failure(.unanswered("\(error)"))
            }
        }
    }

    // MARK: - Link health

    /// Fails the overdue requests to brokers that are `isLost`, so that their senders can turn to the new leaders.
    /// - Returns: the brokers with overdue requests, or with failed ones since the last call.
    package func checkRequests(isLost: (BrokerID) -> Bool) -> Set<BrokerID> {
        var suspects = client.takeFailedBrokers()
        let limit = loop.now.adding(milliseconds: Self.responseMs - Self.overdueMs)
        for lane in client.lanes(withDeadlineBefore: limit) where lane.purpose != .probe {
            suspects.insert(lane.broker)
            if mayAbandon(lane), isLost(lane.broker) {
                client.abandon(lane, "the broker is unreachable", now: loop.now)
            }
        }
        return suspects
    }

    /// The brokers that have owed a response to a fetch for that long, on an established connection.
    package func brokersWithStalledFetches(forMs milliseconds: Int64) -> Set<BrokerID> {
        let lanes = client.lanes(
            withDeadlineBefore: loop.now.adding(milliseconds: Self.responseMs - milliseconds))
        return Set(
            lanes.filter {
                ($0.purpose == .replication || $0.purpose == .catchUp) && client.isEstablished($0)
            }
            .map(\.broker))
    }

    /// The brokers that have responded since the last call.
    package func takeRespondingBrokers() -> Set<BrokerID> { client.takeRespondingBrokers() }

    private func mayAbandon(_ lane: PeerLane) -> Bool {
        switch lane.purpose {
        // On a very slow link, a fetch that starts again would never finish.
        case .replication, .catchUp, .repair: false
        // A duplicate that arrives late could end the producer's next transaction. See `MarkerSender`.
        case .markers: false
        case .forwarding: loop.topology.image.demotions[lane.broker] != nil
        default: true
        }
    }

    /// Fails the requests of that purpose, and resets their connection.
    package func abandon(_ purpose: PeerPurpose, to broker: BrokerID) {
        client.abandon(
            PeerLane(broker: broker, purpose: purpose), "the request is no longer needed", now: loop.now)
    }

    /// The client connections that have forwarded requests to any of these brokers.
    package func clients(forwardingTo brokers: [BrokerID]) -> [ConnectionID] {
        if brokers.isEmpty { return [] }
        return forwardedTo.filter { !$0.value.isDisjoint(with: brokers) }.keys.sorted().map {
            ConnectionID(loop: loop.id, number: $0)
        }
    }

    /// When the probe connection last made a step in its handshake.
    package func probeHandshakeTime(to broker: BrokerID) -> Instant? {
        client.handshakeTime(of: PeerLane(broker: broker, purpose: .probe))
    }

    package func isProbeConnectionEstablished(to broker: BrokerID) -> Bool {
        client.isEstablished(PeerLane(broker: broker, purpose: .probe))
    }

    /// A probe in flight gets no completion.
    package func closeProbeConnection(to broker: BrokerID) {
        client.close(PeerLane(broker: broker, purpose: .probe))
    }

    // MARK: - Events

    package var nextWake: Instant? { client.nextWake }

    /// - Returns: nil if the connection is no longer needed.
    package func dialed(_ token: UInt64, address: String) -> BrokerConnection? {
        let connection = loop.makeConnection(listener: "", address: address, isOutbound: true)
        // With a limit, two brokers could each wait for the other to read.
        connection.outputMax = .max
        let (security, entropy) = (dialer.connected(token), loop.broker.config.security.entropy)
        let isWanted = client.connected(
            token, connection, security: security, entropy: entropy, now: loop.now)
        return isWanted ? connection : nil
    }

    package func dialFailed(_ token: UInt64, reason: String) {
        dialer.dialFailed(token, reason: reason)
        client.dialFailed(token, reason, now: loop.now)
    }

    /// - Returns: the number of bytes consumed.
    package func read(_ bytes: UnsafeRawBufferPointer, from connection: BrokerConnection) -> Int {
        connection.readFrames(bytes, lengths: frameLengths, in: loop.turn) { frame in
            guard let matched = client.receive(frame.bytes, on: connection, now: loop.now) else { return }
            matched.question(
                .success(Response(frame: frame, bodyAt: matched.bodyAt, version: matched.version)))
        }
    }

    /// Gives the caller a connection that has no request in flight.
    package func takeConnection(to broker: BrokerID, for purpose: PeerPurpose) -> BrokerConnection? {
        client.detach(PeerLane(broker: broker, purpose: purpose))
    }

    package func closed(_ connection: BrokerConnection) {
        if connection.client.isOutbound { return client.lost(connection, now: loop.now) }
        let (id, bytes) = (connection.id, connection.bytesAtPeers)
        // An acks=0 producer closes as soon as it has sent its records, and does not send them again.
        guard connection.client.hasForwardedWithoutAcks, bytes > 0 else { return closeLanes(of: id) }
        guard draining.count < Self.drainingCountMax, drainingBytes < Self.drainingBytesMax else {
            loop.counters.forwardingErrors += 1
            return closeLanes(of: id)
        }
        let timer = loop.timers.schedule(at: loop.now.adding(milliseconds: Self.drainMs)) { [unowned self] in
            loop.counters.forwardingErrors += 1
            closeLanes(of: id)
        }
        draining[id] = (connection, bytes, timer)
        drainingBytes += bytes
    }

    /// Whether acks=0 requests of closed connections are on their way.
    package var hasDrainingRequests: Bool { draining.values.contains { $0.connection.bytesAtPeers > 0 } }

    /// False once nothing would close a new onward connection for this client.
    package func canForward(for connection: BrokerConnection) -> Bool {
        !connection.isClosed || draining[connection.id] != nil
    }

    private func closeLanes(of id: UInt64) {
        if let drained = draining.removeValue(forKey: id) {
            drainingBytes -= drained.bytes
            loop.timers.cancel(drained.timer)
        }
        for broker in forwardedTo.removeValue(forKey: id)?.sorted() ?? [] {
            client.close(PeerLane(broker: broker, client: id, purpose: .forwarding))
        }
    }

    package func advance() {
        client.advance(to: loop.now)
        if activeBrokers.topologyVersion != loop.topology.version { abandonFencedBrokers() }
    }

    /// A broker that lost power closes no connections, and a JoinGroup there has a deadline of minutes.
    private func abandonFencedBrokers() {
        let active = Set(loop.topology.image.brokers.values.filter { !$0.isFenced }.map(\.id))
        let fenced = activeBrokers.ids.subtracting(active)
        activeBrokers = (loop.topology.version, active)
        for broker in fenced.sorted() {
            for id in forwardedTo.keys.sorted() {
                let lane = PeerLane(broker: broker, client: id, purpose: .forwarding)
                client.abandon(lane, "the broker was fenced", now: loop.now)
            }
        }
    }

    package var needsFlush: Bool { client.needsFlush }

    /// Carries out the pending dials, sends and failures.
    package func flush() {
        defer { loop.wakeServices(by: client.nextWake ?? .distantFuture) }
        while case let effects = client.takeEffects(), !effects.isEmpty {
            for effect in effects {
                switch effect {
                case .touched(let connection): loop.turn.markDirty(connection)
                case .failed(let completion, let failure): completion(.failure(failure))
                case .handshakeFailed(let broker, let security, let reason):
                    dialer.failed(broker, security, reason: reason)
                case .dial(let token, let broker):
                    if !dialer.dial(token, to: broker) {
                        dialFailed(token, reason: PeerRoutes.advice("broker \(broker)"))
                    }
                }
            }
        }
    }
}
