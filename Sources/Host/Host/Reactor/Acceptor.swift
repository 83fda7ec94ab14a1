import BrokerRuntime
import CLinux
import Glibc
import Logging
import Partitions
import Vocabulary

/// A listening socket and the name of its listener.
package struct OpenListener: Sendable {
    package let name: String
    package let descriptor: Int32
    /// Where its connections count; nil: in the reactor's limits.
    package var limits: ConnectionLimits?
    /// For peers that must not seem to be there when they are not: a connection is closed after about that long
    /// without a sign of the peer. Nil: after `connections.max.idle.ms` and a minute.
    package var deadPeerMs: Int32?
    /// A connection that has not brought a whole frame after that long is closed: strangers must not take the places
    /// of those who are expected. Nil: it may be silent as long as any other.
    package var greetingMs: Int64?
    /// Its frames are as long as the logic lets them be, whatever clients hold in memory: the quorum must not wait for
    /// them.
    package var isForReplicas = false

    package init(name: String, descriptor: Int32) {
        self.name = name
        self.descriptor = descriptor
    }

    package var port: UInt16 { UInt16(max(0, nt_local_port(descriptor))) }
}

/// The listeners, served by loop 0 or by the quorum loop, and what was refused there since it was last told.
struct Acceptor {
    let listeners: [OpenListener]
    var throttle = AcceptThrottle()
    /// Given up for a moment when no descriptor is left, so that the peer can be refused rather than kept
    /// waiting.
    private var spare: Int32
    private var next = 0
    private var refused: [String: Int] = [:]
    private var lastReport = Instant(nanoseconds: 0)

    init(_ listeners: [OpenListener]) {
        self.listeners = listeners
        spare = Glibc.open("/dev/null", O_RDONLY | O_CLOEXEC)
    }

    mutating func nextLoop(of count: Int) -> Int {
        defer { next = (next + 1) % count }
        return next % count
    }

    var hasRefusals: Bool { !refused.isEmpty }

    mutating func refuse(_ why: String) { refused[why, default: 0] += 1 }

    /// No descriptor is left: takes the first that waits and closes it.
    /// - Returns: false if not even that was possible.
    mutating func refuseOneWithoutDescriptor(_ listener: OpenListener) -> Bool {
        Glibc.close(spare)
        let descriptor = Glibc.accept(listener.descriptor, nil, nil)
        let isStuck = descriptor < 0 && (errno == EMFILE || errno == ENFILE)
        if descriptor >= 0 { Glibc.close(descriptor) }
        spare = Glibc.open("/dev/null", O_RDONLY | O_CLOEXEC)
        refuse("open files")
        return !isStuck
    }

    /// Tells of refusals, once a second at most.
    mutating func report(_ now: Instant, _ logger: Logger) {
        guard !refused.isEmpty, now - lastReport >= 1_000_000_000 else { return }
        lastReport = now
        for why in refused.keys.sorted() {
            logger.warning(
                "Refused connections.", metadata: ["limit": "\(why)", "connections": "\(refused[why]!)"])
        }
        refused = [:]
    }

    func close() {
        for listener in listeners { Glibc.close(listener.descriptor) }
        Glibc.close(spare)
        throttle.closeHeld()
    }
}

extension LoopThread {
    /// So many connections are taken in one turn, while those that are there wait.
    private static var burstMax: Int { 256 }

    /// Takes what waits at a listener and deals it out to the loops.
    func accept(at position: Int) {
        guard let listener = acceptor?.listeners[position] else { return }
        var isPaused = false
        for _ in 0..<Self.burstMax where !isPaused {
            var peer = [CChar](repeating: 0, count: 64)
            var port: UInt16 = 0
            let descriptor = nt_accept(listener.descriptor, &peer, peer.count, &port)
            if descriptor < 0 {
                switch errno {
                case EMFILE, ENFILE:
                    if acceptor?.refuseOneWithoutDescriptor(listener) == false { return pauseAccepting(at: position, forMs: 100) }
                case ECONNABORTED, EINTR: break
                default: return  // EAGAIN: none is left; others, as out of memory, are tried again in the next turn.
                }
                continue
            }
            let address = String(
                decoding: peer.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
            switch rateVerdict(address, at: listener) {
            case .accept: break
            case .acceptAndPause(let milliseconds):
                isPaused = true
                pauseAccepting(at: position, forMs: milliseconds)
            case .reject(let milliseconds):
                acceptor?.refuse("connection_creation_rate")
                acceptor?.throttle.hold(descriptor, until: now.instant.adding(milliseconds: milliseconds))
                continue
            }
            let refusal: ConnectionLimits.Refusal? = admit(address, at: listener)
            let reserved: OpenListener? = refusal == .total ? admitToReserve(address, at: listener) : nil
            if let refusal, reserved == nil {
                noteRefusal(refusal)
                close(descriptor)
                continue
            }
            let idleSeconds = Int32(clamping: max(1, min(settings.idleNanoseconds / 1_000_000_000, 300)))
            _ = nt_tune_connection(
                descriptor, idleSeconds, settings.sendBufferBytes, settings.receiveBufferBytes)
            if let milliseconds = listener.deadPeerMs { _ = nt_notice_dead_peer(descriptor, milliseconds) }
            let loop = id == .quorum || reserved != nil ? id : LoopID(acceptor!.nextLoop(of: context.mailboxes.count))
            if loop == id {
                adopt(descriptor, listener: reserved ?? listener, peer: address, port: port)
            } else {
                context.watchdog.assign(socket: descriptor, to: loop)
                context.mailboxes[loop.index].post(
                    .adopt(descriptor: descriptor, listener: listener, peer: address, port: port))
            }
        }
    }

    private func noteRefusal(_ refusal: ConnectionLimits.Refusal) {
        acceptor?.refuse(refusal.property)
        context.limits.noteRefusal()
    }

    /// The connection stays only if its first request shows a broker or an admin command.
    private func admitToReserve(_ address: String, at listener: OpenListener) -> OpenListener? {
        guard id != .quorum, let reserve = context.limits.reserve else { return nil }
        var reserved: OpenListener = listener
        (reserved.limits, reserved.greetingMs) = (reserve, 5000)
        return admit(address, at: reserved) == nil ? reserved : nil
    }

    /// Call after the first request, if a greeting was expected.
    /// - Returns: false if the connection was closed.
    func greeted(by connection: SocketConnection, isLoggingIn: Bool) -> Bool {
        guard let reserve = context.limits.reserve, connection.limits === reserve, !connection.broker.mayUseReserve else {
            connection.greetBy = nil
            return true
        }
        // A broker names its software after the login.
        if isLoggingIn, connection.broker.usage.softwareName.isEmpty { return true }
        noteRefusal(.total)
        drop(connection)
        return false
    }

    /// Quotas of addresses do not apply to the quorum's replicas, and no rate applies to ZooKeeper's clients.
    private func rateVerdict(_ address: String, at listener: OpenListener) -> ConnectionRates.Verdict {
        if id == .quorum, !listener.isForReplicas { return .accept }
        return context.rates.record(listener: listener.name, address: listener.isForReplicas ? nil : address, now: now.instant)
    }

    private func pauseAccepting(at position: Int, forMs milliseconds: Int64) {
        acceptor?.throttle.pause(listenerAt: position, until: now.instant.adding(milliseconds: milliseconds))
        _ = nt_epoll_modify(epoll, acceptor!.listeners[position].descriptor, 0, Self.listenerWord | UInt64(position))
    }

    func resumeAccepting() {
        for position in acceptor?.throttle.advance(to: now.instant) ?? [] {
            _ = nt_epoll_modify(epoll, acceptor!.listeners[position].descriptor, NT_READABLE, Self.listenerWord | UInt64(position))
        }
    }

    /// Above `max.connections`, because it was lowered or other brokers connected: closes this loop's share of the excess, least
    /// recently used first.
    @_optimize(none)
    func closeExcessConnections() {
        let excess = context.limits.excess
        guard excess > 0, id != .quorum else { return }
        let share = (excess + context.mailboxes.count - 1) / context.mailboxes.count
        let reserve: ConnectionLimits? = context.limits.reserve
        let candidates = connections.all.filter { $0.limits?.isProtected == false && $0.limits !== reserve }.sorted { $0.lastActive < $1.lastActive }
        var closed = 0
        for connection in candidates.prefix(share) where context.limits.excess > 0 {
            drop(connection)
            closed += 1
        }
        if closed == 0 { return }
        context.logger.warning("Closed the least recently used connections.", metadata: ["limit": "max.connections", "connections": "\(closed)"])
    }

    /// Where a greeting is expected, one who is still silent or unauthenticated goes for one who comes: strangers cannot keep others out.
    private func admit(_ address: String, at listener: OpenListener) -> ConnectionLimits.Refusal? {
        let limits = limits(of: listener)
        guard let refusal = limits.admit(address) else { return nil }
        if listener.isForReplicas { return makeRoomForReplica(within: limits, refusal) ? limits.admit(address) : refusal }
        guard listener.greetingMs != nil else { return refusal }
        let silent = connections.all.filter { $0.isEvictable && $0.limits === limits }
        let oldest = { (some: [SocketConnection]) in some.min { $0.acceptedAt! < $1.acceptedAt! } }
        guard let victim = oldest(silent.filter { $0.broker.peer == address }) ?? oldest(silent) else {
            return refusal
        }
        drop(victim)
        return limits.admit(address)
    }

    /// A new connection may be a voter's, so it always gets a slot, and time for its handshake. It takes that of the
    /// oldest unfinished handshake, or of the newest observer if handshakes hold few slots.
    @_optimize(none)
    private func makeRoomForReplica(within limits: ConnectionLimits, _ refusal: ConnectionLimits.Refusal) -> Bool {
        let accepted = connections.all.filter { $0.acceptedAt != nil && limits.competes(with: $0.limits, for: refusal) }
        let unknown = accepted.filter { $0.broker.isPeerVoter == nil }
        let observer = accepted.filter { $0.broker.isPeerVoter == false }.max { $0.broker.id < $1.broker.id }
        if let observer, unknown.count <= accepted.count / 8 {
            acceptor?.refuse(refusal.property)
            drop(observer)
            return true
        }
        var counts: [String: Int] = [:]
        for connection in unknown { counts[connection.broker.peer, default: 0] += 1 }
        // From the address that has most of them.
        guard let victim = unknown.min(by: { (-counts[$0.broker.peer]!, $0.broker.id) < (-counts[$1.broker.peer]!, $1.broker.id) }) else { return false }
        drop(victim)
        return true
    }

    func limits(of listener: OpenListener) -> ConnectionLimits { listener.limits ?? context.limits }
}
