import BrokerRuntime
import CLinux
import Glibc
import Platform
import TLS
import Vocabulary

/// Connections that this loop makes: the host's name resolved off the loop, then its addresses tried one
/// after the other, without waiting.
extension LoopThread {
    /// The connect timeout, which starts when the addresses are known.
    private static var dialNanoseconds: Int64 { 2_000_000_000 }
    /// A peer that was dialed is given up after so long without a sign of it.
    private static var deadPeerMs: Int32 { 10_000 }

    func beginToDial(_ dial: Dial) {
        if isFinishing { return }
        let deadline = now.instant.adding(milliseconds: settings.lookupMs)
        let number = dials.begin(dial, deadline: deadline)
        let mailbox = mailbox
        switch context.resolverPool.resolve(dial.host, by: deadline, done: { mailbox.post(.resolved(dial: number, $0)) }) {
        case .resolved(let addresses): connect(number, to: addresses)
        case .pending(let fallback):
            dials[number]!.awaitsLookup = true
            dials[number]!.addresses = fallback
            if !fallback.isEmpty { dials[number]!.due = now.instant.adding(milliseconds: ResolverPool.fallbackAfterMs) }
        }
    }

    @_optimize(none)
    func resolved(_ number: UInt32, _ result: ResolverPool.Addresses) {
        // The name has moved, and its old address may belong to another broker by now.
        if let (key, address) = dials.takeUnconfirmed(number), case .success(let addresses) = result,
            !addresses.contains(address), let connection = connections[key]
        {
            drop(connection)
        }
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
                connect(number, to: [])
            }
        case (.resolving, .success(let addresses)): connect(number, to: addresses)
        case (.resolving, .failure(let failure)):
            dials[number]!.reason = failure.message(for: entry.dial.host)
            connect(number, to: failure.isTemporary ? entry.addresses : [])
        case (.connecting, .failure), (.failed, _): break
        }
    }

    /// Starts the connect timeout. Without addresses the dial fails.
    private func connect(_ number: UInt32, to addresses: [String]) {
        dials[number]!.addresses = addresses
        dials[number]!.isRefused = false
        dials[number]!.deadline = Instant(nanoseconds: now.instant.nanoseconds + Self.dialNanoseconds)
        tryNextAddress(number)
    }

    /// The socket of a dial is connected, or will not be, or its TLS handshake can continue.
    @_optimize(none)
    func dialEnded(_ number: UInt32) {
        guard let entry = dials[number], case .connecting(let descriptor, let address) = entry.stage else {
            return
        }
        let code = entry.tls == nil ? nt_dial_result(descriptor) : 0
        if code != 0 {
            close(descriptor)
            dials[number]!.reason = "\(address): \(String(cString: strerror(code)))"
            dials[number]!.isRefused = code == ECONNREFUSED
            return tryNextAddress(number)
        }
        if entry.tls == nil {
            _ = nt_tune_connection(descriptor, 1, settings.sendBufferBytes, settings.receiveBufferBytes)
            _ = nt_notice_dead_peer(descriptor, Self.deadPeerMs)
        }
        if let listener = entry.dial.tlsListener, !secure(number, descriptor, address: address, listener: listener) { return }
        let tls = dials[number]?.tls
        dials[number] = nil
        guard let broker = logic.dialed(entry.dial.token, peer: address, now: now) else {
            close(descriptor)
            return
        }
        broker.isExemptFromIdle = true
        if let tls { broker.transport = .tls(subject: tls.peerSubject) }
        let connection = insert(descriptor, broker, limits: nil, memory: nil)
        connection.tls = tls
        if entry.awaitsLookup { dials.addUnconfirmed(number, connection.key, address: address) }
        if nt_epoll_modify(epoll, descriptor, connection.interest, connection.key.word) != 0 {
            drop(connection)
        }
        updateInterest(connection)
    }

    /// Runs a step of a dial's TLS handshake. Brokers rarely dial, so this does not use the pool.
    /// - Returns: whether the handshake is complete.
    @_optimize(none)
    private func secure(_ number: UInt32, _ descriptor: Int32, address: String, listener: String) -> Bool {
        if dials[number]!.tls == nil, let context = settings.tls[listener]?.contexts.client {
            let host = dials[number]!.dial.host
            dials[number]!.tls = TLSSession(context: context, descriptor: descriptor, peerHost: host)
            dials[number]!.due = now.instant.adding(milliseconds: settings.authenticationTimeoutMs)
        }
        let outcome = dials[number]!.tls?.handshake() ?? .failed("listener \(listener) has no TLS settings")
        let reason: String
        switch outcome {
        case .done: return true
        case .wantsRead, .wantsWrite:
            let events = outcome == .wantsRead ? NT_READABLE : NT_WRITABLE
            if nt_epoll_modify(epoll, descriptor, events, Self.dialWord | UInt64(number)) == 0 { return false }
            reason = String(cString: strerror(errno))
        case .closed: reason = "the peer closed the connection; check that its listener \(listener) uses TLS"
        case .failed(let failure): reason = failure
        }
        // The quorum reports a failed dial only if the peer cannot reach us either.
        if let failure = dials[number]!.tls?.failure { context.refusals.failed(failure, peer: address) }
        close(descriptor)
        dials[number]!.reason = "\(address): TLS handshake failed: \(reason)"
        dials[number]!.isRefused = false
        tryNextAddress(number)
        return false
    }

    /// Gives up what takes too long, and tells the logic of what has failed.
    func advanceDials() {
        for number in dials.due(now.instant) {
            guard var entry = dials[number] else { continue }
            if case .resolving = entry.stage, !entry.addresses.isEmpty {
                connect(number, to: entry.addresses)
                continue
            }
            if case .connecting(let descriptor, let address) = entry.stage {
                close(descriptor)
                entry.reason = "\(address): \(entry.tls == nil ? "connection" : "TLS handshake") timed out"
                entry.isRefused = false
                if now.instant < entry.deadline, !entry.addresses.isEmpty {
                    dials[number] = entry
                    tryNextAddress(number)
                    continue
                }
            }
            dials[number] = nil
            logic.dialFailed(entry.dial.token, DialFailure(entry.reason, isRefused: entry.isRefused), now: now)
        }
    }

    /// The loop ends: nobody is told.
    func dropDials() {
        for entry in dials.entries.values {
            if case .connecting(let descriptor, _) = entry.stage { close(descriptor) }
        }
        dials = DialTable()
    }

    /// Begins to connect to the next address; each gets an equal share of the time that is left.
    @_optimize(none)
    private func tryNextAddress(_ number: UInt32) {
        guard var entry = dials[number] else { return }
        defer { dials[number] = entry }
        entry.tls = nil
        while !entry.addresses.isEmpty {
            let share = (entry.deadline - now.instant) / Int64(entry.addresses.count)
            let address = entry.addresses.removeFirst()
            let descriptor = nt_dial_with_buffer(address, entry.dial.port, settings.receiveBufferBytes)
            if descriptor < 0 {
                entry.reason = "\(address): \(String(cString: strerror(errno)))"
            } else if nt_epoll_add(epoll, descriptor, NT_WRITABLE, Self.dialWord | UInt64(number)) != 0 {
                entry.reason = "\(address): \(String(cString: strerror(errno)))"
                close(descriptor)
            } else {
                entry.stage = .connecting(descriptor: descriptor, address: address)
                entry.due = Instant(nanoseconds: now.instant.nanoseconds + max(0, share))
                return
            }
        }
        entry.stage = .failed
        entry.due = now.instant
    }
}
