package import Client
import SystemCalls
package import TLS
package import Vocabulary

private struct Place: Hashable { let machine: Int; let link: LinkID }

/// Runs client machines against real sockets, in the calling thread.
///
/// The machines decide everything; here bytes move and time passes.
package final class SocketDriver<Machine: ClientMachine> {
    package private(set) var machines: [Machine]
    /// Someone wants the program to stop.
    package var isInterrupted: Bool { interruptCount > 0 }
    package var interruptCount: Int { poller.interruptCount }
    /// Descriptors of the owner that became readable in the last turn.
    package private(set) var readable: Set<Int32> = []

    /// Whether a connection waits for DNS.
    package var isResolving: Bool { resolver.nextDue != nil }

    /// Secures every connection, if it is set.
    package let tls: TLSContext?
    /// The latest handshake that one side refused. Retrying does not help. The owner resets it.
    package var handshakeFailure: String?
    /// The first server that closed a connection. The owner resets it, and each server is reported only once.
    package var closingServer: Endpoint?

    private var closingServers: Set<Endpoint> = []
    private var endpoints: [Place: Endpoint] = [:]
    private var resolver = LinkResolver<Place>()
    package let poller: any Poller
    private var sockets: [UInt64: (socket: Socket, place: Place)] = [:]
    private var keys: [Place: UInt64] = [:]
    private var lastKey: UInt64 = 1 << 32  // Below: descriptors of the owner.
    private var wakes: [Instant]
    private var dirty: [UInt64] = []
    /// Connections whose TLS session holds input that the poller does not report.
    private var unread: [UInt64] = []
    private var events: [PollEvent] = []
    /// When a connection that is still opening goes on to its host's next address, as if IPv6 drops packets.
    private var attemptEnds: [UInt64: Instant] = [:]
    /// How often in a row each address has taken longer than that. It is then tried later, and for longer.
    private var slowCounts: [String: Int] = [:]

    package init(_ machines: [Machine], tls: TLSContext?, poller: any Poller) {
        (self.machines, self.tls, self.poller) = (machines, tls, poller)
        wakes = Array(repeating: now(), count: machines.count)
        _ = watch(resolver.descriptor)
    }

    /// Has the descriptor reported in `readable`.
    /// - Returns: false when it need not be waited for.
    package func watch(_ fd: Int32) -> Bool { fd >= 0 && poller.add(fd, key: UInt64(fd), writes: false) }
    package func unwatch(_ fd: Int32) { poller.remove(fd) }

    /// Uses one machine, and lets it act on what was put in.
    package func with<R>(_ index: Int, _ body: (inout Machine, Instant) -> R) -> R {
        let result = body(&machines[index], now())
        step(index, .woke)
        return result
    }

    /// The same for effects which the body hands out itself.
    package func perform(_ index: Int, _ body: (inout Machine, Instant) -> [LinkEffect]) {
        run(body(&machines[index], now()), of: index)
        flush()
    }

    /// Waits for something to happen, at most until `limit`, and deals with it.
    package func turn(until limit: Instant = .distantFuture) {
        flush()
        let due = min(limit, wakes.min() ?? .distantFuture, resolver.nextDue ?? .distantFuture, attemptEnds.values.min() ?? .distantFuture)
        events.removeAll(keepingCapacity: true)
        poller.wait(timeoutMs: unread.isEmpty ? timeoutMs(until: due) : 0, &events)
        readable = []
        if !unread.isEmpty {
            let keys = unread
            unread = []
            for key in Set(keys) { read(key) }
        }
        for event in events { happened(event) }
        let time = now()
        if readable.remove(resolver.descriptor) != nil || resolver.nextDue ?? .distantFuture <= time { advanceLookups() }
        for (key, end) in attemptEnds where end <= time { endAttempt(key) }
        for index in wakes.indices where wakes[index] <= time { step(index, .woke) }
        flush()
    }

    private func timeoutMs(until due: Instant) -> Int32 {
        if due == .distantFuture { return -1 }
        let left = due - now()
        // Rounded up: a wake that comes too early would only come again.
        return left <= 0 ? 0 : Int32(clamping: (left + 999_999) / 1_000_000)
    }

    private func happened(_ event: PollEvent) {
        if event.key < 1 << 32 { readable.insert(Int32(event.key)) }
        guard let (socket, place) = sockets[event.key] else { return }
        if !socket.isOpen { return establish(event.key, socket, place) }
        if event.isWritable { dirty.append(event.key) }
        if event.isReadable { read(event.key) }
    }

    private func establish(_ key: UInt64, _ socket: Socket, _ place: Place) {
        if !socket.isConnected, let reason = socket.finishConnecting() {
            guard !socket.untriedAddresses.isEmpty, let endpoint = endpoints[place] else { return lost(key, reason) }
            drop(key)
            return connect(place, socket.untriedAddresses, endpoint)
        }
        slowCounts[socket.host] = nil
        if case .failed(let reason) = socket.continueHandshake() { return lost(key, reason) }
        dirty.append(key)
        guard socket.isOpen else { return }
        step(place.machine, .opened(place.link))
        if socket.hasBufferedInput { read(key) }
    }

    private func endAttempt(_ key: UInt64) {
        attemptEnds[key] = nil
        guard let (socket, place) = sockets[key], !socket.isConnected, let endpoint = endpoints[place] else { return }
        slowCounts[socket.host, default: 0] += 1
        drop(key)
        connect(place, socket.untriedAddresses + [socket.host], endpoint)
    }

    /// Reads until nothing is left, but not for ever: others wait.
    private func read(_ key: UInt64) {
        defer { if tls != nil, sockets[key]?.socket.hasBufferedInput == true { unread.append(key) } }
        for _ in 0..<16 {
            guard let (socket, place) = sockets[key] else { return }
            switch socket.receiveOnce() {
            case .blocked: return
            case .failed(let reason): return lost(key, reason)
            case .done: break
            }
            let time = now()
            do throws(ClientError) {
                while let effects = try socket.inbox.nextFrame({
                    machines[place.machine].receive($0, on: place.link, at: time)
                }) {
                    run(effects, of: place.machine)
                }
            } catch {
                return lost(key, "\(error)")
            }
            if !socket.mayHaveMore { return }
        }
    }

    private func lost(_ key: UInt64, _ reason: String) {
        guard let (socket, place) = sockets[key] else { return }
        if socket.isConnected, let endpoint = endpoints[place] {
            if let failure = socket.handshakeFailure {
                handshakeFailure = "TLS handshake with \(endpoint) failed: \(failure)"
            } else if closingServer == nil, closingServers.insert(endpoint).inserted {
                closingServer = endpoint
            }
        }
        drop(key)
        step(place.machine, .closed(place.link, reason: reason))
    }

    private func drop(_ key: UInt64) {
        guard let (socket, place) = sockets.removeValue(forKey: key) else { return }
        poller.remove(socket.fd)
        keys[place] = nil
        endpoints[place] = nil
    }

    private func step(_ index: Int, _ event: LinkEvent) {
        wakes[index] = .distantFuture
        run(machines[index].step(event, at: now()), of: index)
    }

    private func run(_ effects: [LinkEffect], of index: Int) {
        for effect in effects {
            switch effect {
            case .connect(let link, let host, let port):
                resolve(Endpoint(host: host, port: port), for: Place(machine: index, link: link))
            case .send(let link, let frame):
                guard let key = keys[Place(machine: index, link: link)] else { continue }
                sockets[key]!.socket.enqueue(frame)
                dirty.append(key)
            case .close(let link):
                resolver.cancel(Place(machine: index, link: link))
                if let key = keys[Place(machine: index, link: link)] { drop(key) }
            case .wake(let at): wakes[index] = min(wakes[index], at)
            }
        }
    }

    private func advanceLookups() {
        for (place, event) in resolver.takeEvents() {
            switch event {
            case .connect(let addresses, let endpoint): connect(place, addresses, endpoint)
            case .stillResolving: step(place.machine, .resolving(place.link))
            case .failed(let reason): step(place.machine, .closed(place.link, reason: reason))
            case .refreshed(let addresses):
                guard let key = keys[place], !addresses.contains(sockets[key]!.socket.host) else { continue }
                lost(key, "the host name resolves to another address now")
            }
        }
    }

    private func connect(_ place: Place, _ addresses: [String], _ endpoint: Endpoint) {
        let addresses: [String] = addresses.sorted { slowCounts[$0, default: 0] < slowCounts[$1, default: 0] }
        do throws(SystemError) {
            let socket = try Socket(host: addresses[0], port: endpoint.port)
            socket.untriedAddresses = Array(addresses.dropFirst())
            socket.tls = tls.map { TLSSession(context: $0, descriptor: socket.fd, peerHost: endpoint.host) }
            endpoints[place] = endpoint
            lastKey += 1
            sockets[lastKey] = (socket, place)
            keys[place] = lastKey
            if addresses.count > 1 { attemptEnds[lastKey] = now().adding(milliseconds: 500 << min(4, slowCounts[addresses[0]] ?? 0)) }
            _ = poller.add(socket.fd, key: lastKey, writes: true)
        } catch {
            if addresses.count > 1 { return connect(place, Array(addresses.dropFirst()), endpoint) }
            step(place.machine, .closed(place.link, reason: "\(error)"))
        }
    }

    private func resolve(_ endpoint: Endpoint, for place: Place) {
        if let addresses = resolver.resolve(endpoint, for: place) { connect(place, addresses, endpoint) }
    }

    /// Sends what the turn brought, once a connection.
    private func flush() {
        while !dirty.isEmpty {
            let keys = dirty
            dirty.removeAll(keepingCapacity: true)
            for key in keys {
                guard let (socket, _) = sockets[key], socket.isConnected else { continue }
                if socket.isOpen, case .failed(let reason) = socket.sendAll() {
                    lost(key, reason)
                    continue
                }
                if socket.wantsWrite != socket.isWatchingWrites {
                    socket.isWatchingWrites = socket.wantsWrite
                    poller.modify(socket.fd, key: key, writes: socket.wantsWrite)
                }
            }
        }
    }
}

package func now() -> Instant { Instant(nanoseconds: nt_monotonic_nanoseconds()) }
package func wallClock() -> Timestamp { Timestamp(milliseconds: nt_wall_milliseconds()) }
