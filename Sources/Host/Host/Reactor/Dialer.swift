import BrokerRuntime
import CLinux
import Glibc
import Platform
import TLS
import Vocabulary

/// Makes one loop's outgoing connections without blocking: resolves the name on another thread, then tries each address.
final class Dialer {
    /// The socket is still registered with epoll.
    struct Connected {
        let dial: Dial
        let descriptor: Int32
        let address: String
        let tls: TLSSession?
        let awaitsLookup: Bool
    }

    /// Marks the epoll events of dials. The low bits hold the dial's number.
    static let epollTag: UInt64 = 4 << 56
    /// The connect timeout, which starts when the addresses are known.
    private static var dialNanoseconds: Int64 { 2_000_000_000 }
    /// A peer that was dialed is given up after so long without a sign of it.
    private static var deadPeerMs: Int32 { 10_000 }

    private let context: LoopContext
    private let mailbox: Mailbox<HostMessage>
    private let epoll: Int32
    private var dials: DialTable = DialTable()

    init(context: LoopContext, mailbox: Mailbox<HostMessage>, epoll: Int32) {
        (self.context, self.mailbox, self.epoll) = (context, mailbox, epoll)
    }

    private var settings: ReactorSettings { context.settings }
    var isIdle: Bool { dials.entries.isEmpty }
    var nextDue: Instant { dials.nextDue }

    func begin(_ dial: Dial, _ now: Instant) {
        let deadline = now.adding(milliseconds: settings.lookupMs)
        let number = dials.begin(dial, deadline: deadline)
        let mailbox = mailbox
        switch context.resolverPool.resolve(
            dial.host, by: deadline, done: { mailbox.post(.resolved(dial: number, $0)) })
        {
        case .resolved(let addresses): connect(number, to: addresses, now)
        case .pending(let fallback):
            dials[number]!.awaitsLookup = true
            dials[number]!.addresses = fallback
            if !fallback.isEmpty {
                dials[number]!.due = now.adding(milliseconds: ResolverPool.fallbackAfterMs)
            }
        }
    }

    func resolved(_ number: UInt32, _ result: ResolverPool.Addresses, _ now: Instant) {
        guard let entry = dials[number] else { return }  // It came too late.
        dials[number]!.awaitsLookup = false
        switch (entry.stage, result) {
        case (.connecting(let descriptor, let address), .success(let addresses)):
            if addresses.contains(address) {
                dials[number]!.addresses.removeAll { !addresses.contains($0) }
            } else {
                // Not redialed in place: this turn may still hold an epoll event of the closed socket.
                close(descriptor)
                dials[number]!.reason = "\(entry.dial.host) no longer resolves to \(address)"
                connect(number, to: [], now)
            }
        case (.resolving, .success(let addresses)): connect(number, to: addresses, now)
        case (.resolving, .failure(let failure)):
            dials[number]!.reason = failure.message(for: entry.dial.host)
            connect(number, to: failure.isTemporary ? entry.addresses : [], now)
        case (.connecting, .failure), (.failed, _): break
        }
    }

    /// Starts the connect timeout. Without addresses the dial fails.
    private func connect(_ number: UInt32, to addresses: [String], _ now: Instant) {
        dials[number]!.addresses = addresses
        dials[number]!.isRefused = false
        dials[number]!.deadline = Instant(nanoseconds: now.nanoseconds + Self.dialNanoseconds)
        tryNextAddress(number, now)
    }

    /// The socket of a dial is connected, or will not be, or its TLS handshake can continue.
    func socketReady(_ number: UInt32, _ now: Instant) -> Connected? {
        guard let entry = dials[number], case .connecting(let descriptor, let address) = entry.stage else {
            return nil
        }
        let code = entry.tls == nil ? nt_dial_result(descriptor) : 0
        // The event was that of the previous address's socket.
        var pending = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
        if code == ENOTCONN, poll(&pending, 1, 0) == 0 { return nil }
        if code != 0 {
            close(descriptor)
            dials[number]!.reason = "\(address): \(String(cString: strerror(code)))"
            dials[number]!.isRefused = code == ECONNREFUSED
            tryNextAddress(number, now)
            return nil
        }
        if entry.tls == nil {
            _ = nt_tune_connection(descriptor, 1, settings.sendBufferBytes, settings.receiveBufferBytes)
            _ = nt_notice_dead_peer(descriptor, Self.deadPeerMs)
        }
        if let listener = entry.dial.tlsListener,
            !secure(number, descriptor, address: address, listener: listener, now)
        {
            return nil
        }
        let tls = dials[number]?.tls
        dials[number] = nil
        return Connected(
            dial: entry.dial, descriptor: descriptor, address: address, tls: tls,
            awaitsLookup: entry.awaitsLookup)
    }

    /// For a connection to an address from an earlier DNS response.
    func addUnconfirmed(_ number: UInt32, _ key: ConnectionKey, address: String) {
        dials.addUnconfirmed(number, key, address: address)
    }

    /// The connection to close because its name has moved. The old address may belong to another broker by now.
    func takeOutdated(_ number: UInt32, _ result: ResolverPool.Addresses) -> ConnectionKey? {
        guard let (key, address) = dials.takeUnconfirmed(number), case .success(let addresses) = result else {
            return nil
        }
        return addresses.contains(address) ? nil : key
    }

    /// Runs a step of a dial's TLS handshake. Brokers rarely dial, so this does not use the pool.
    /// - Returns: whether the handshake is complete.
    private func secure(
        _ number: UInt32, _ descriptor: Int32, address: String, listener: String, _ now: Instant
    ) -> Bool {
        if dials[number]!.tls == nil, let context = settings.tls[listener]?.contexts.client {
            let host = dials[number]!.dial.host
            dials[number]!.tls = TLSSession(context: context, descriptor: descriptor, peerHost: host)
            dials[number]!.due = now.adding(milliseconds: settings.authenticationTimeoutMs)
        }
        let outcome = dials[number]!.tls?.handshake() ?? .failed("listener \(listener) has no TLS settings")
        let reason: String
        switch outcome {
        case .done: return true
        case .wantsRead, .wantsWrite:
            let events = outcome == .wantsRead ? NT_READABLE : NT_WRITABLE
            if nt_epoll_modify(epoll, descriptor, events, Self.epollTag | UInt64(number)) == 0 {
                return false
            }
            reason = String(cString: strerror(errno))
        case .closed: reason = "the peer closed the connection; check that its listener \(listener) uses TLS"
        case .failed(let failure): reason = failure
        }
        // The quorum reports a failed dial only if the peer cannot reach us either.
        if let failure = dials[number]!.tls?.failure { context.refusals.failed(failure, peer: address) }
        close(descriptor)
        dials[number]!.reason = "\(address): TLS handshake failed: \(reason)"
        dials[number]!.isRefused = false
        tryNextAddress(number, now)
        return false
    }

    /// Applies the timeouts, and reports the dials that have failed.
    func advance(to now: Instant, failed: (Dial, DialFailure) -> Void) {
        for number in dials.due(now) {
            guard var entry = dials[number] else { continue }
            if case .resolving = entry.stage, !entry.addresses.isEmpty {
                connect(number, to: entry.addresses, now)
                continue
            }
            if case .connecting(let descriptor, let address) = entry.stage {
                close(descriptor)
                entry.reason = "\(address): \(entry.tls == nil ? "connection" : "TLS handshake") timed out"
                entry.isRefused = false
                if now < entry.deadline, !entry.addresses.isEmpty {
                    dials[number] = entry
                    tryNextAddress(number, now)
                    continue
                }
            }
            dials[number] = nil
            failed(entry.dial, DialFailure(entry.reason, isRefused: entry.isRefused))
        }
    }

    func cancelAll() {
        for entry in dials.entries.values {
            if case .connecting(let descriptor, _) = entry.stage { close(descriptor) }
        }
        dials = DialTable()
    }

    /// Begins to connect to the next address; each gets an equal share of the time that is left.
    private func tryNextAddress(_ number: UInt32, _ now: Instant) {
        guard var entry = dials[number] else { return }
        defer { dials[number] = entry }
        entry.tls = nil
        while !entry.addresses.isEmpty {
            let share = (entry.deadline - now) / Int64(entry.addresses.count)
            let address = entry.addresses.removeFirst()
            let descriptor = nt_dial_with_buffer(address, entry.dial.port, settings.receiveBufferBytes)
            if descriptor < 0 {
                entry.reason = "\(address): \(String(cString: strerror(errno)))"
            } else if nt_epoll_add(epoll, descriptor, NT_WRITABLE, Self.epollTag | UInt64(number)) != 0 {
                entry.reason = "\(address): \(String(cString: strerror(errno)))"
                close(descriptor)
            } else {
                entry.stage = .connecting(descriptor: descriptor, address: address)
                entry.due = Instant(nanoseconds: now.nanoseconds + max(0, share))
                return
            }
        }
        entry.stage = .failed
        entry.due = now
    }
}
