package import Client
import Platform
import SystemCalls
package import TLS
package import Vocabulary

/// One connection, with or without TLS, for one request at a time.
package final class BlockingConnection {
    package enum Problem: Error, CustomStringConvertible {
        /// The server could not be reached, or did not respond.
        case unreachable(String)
        /// The server accepted the connection and closed it.
        case closed(String)
        case tls(String)
        case tooLarge

        package var description: String {
            switch self {
            case .unreachable(let reason), .closed(let reason), .tls(let reason): reason
            case .tooLarge: "the response is too large"
            }
        }
    }

    /// Replaces the time limit that each wait has.
    package var deadline: Instant?
    private let socket: Socket
    private let timeoutMs: Int64

    package init(to endpoint: Endpoint, tls: TLSContext?, timeoutMs: Int64) throws(Problem) {
        self.timeoutMs = timeoutMs
        socket = try Self.connect(to: endpoint, timeoutMs: timeoutMs)
        if let tls { socket.tls = TLSSession(context: tls, descriptor: socket.fd, peerHost: endpoint.host) }
        while try !isDone(socket.continueHandshake()) { try wait(for: socket.wantsWrite ? POLLOUT : POLLIN) }
    }

    /// Takes over a connected socket. Set `deadline` before using it.
    package init(descriptor: Int32) { (socket, timeoutMs) = (Socket(fd: descriptor, host: ""), 0) }

    package var isReadable: Bool {
        var poller = pollfd(fd: socket.fd, events: Int16(POLLIN), revents: 0)
        return poll(&poller, 1, 0) != 0
    }

    /// Tries each address of the host: `localhost` may resolve to `::1` first while the server listens on IPv4 only.
    private static func connect(to endpoint: Endpoint, timeoutMs: Int64) throws(Problem) -> Socket {
        let addresses: [String]
        do { addresses = try ResolverPool.ask(endpoint.host).get() } catch {
            throw .unreachable(error.reason)
        }
        var reason = "no address"
        for address in addresses {
            do {
                let socket = try Socket(host: address, port: endpoint.port)
                var poller = pollfd(fd: socket.fd, events: Int16(POLLOUT), revents: 0)
                let isLate = poll(&poller, 1, Int32(clamping: timeoutMs)) == 0
                guard let failure = isLate ? "no response within \(timeoutMs) ms" : socket.finishConnecting()
                else { return socket }
                reason = failure
            } catch {
                reason = error.description
            }
        }
        throw .unreachable(reason)
    }

    package func send(_ bytes: [UInt8]) throws(Problem) {
        socket.enqueue(bytes)
        while try !isDone(socket.sendAll()) { try wait(for: POLLOUT) }
    }

    /// The next length-prefixed frame, without its length.
    package func receiveFrame(bytesMax: Int = 1 << 20) throws(Problem) -> [UInt8] {
        let length = try receive(exactly: 4).reduce(0) { $0 << 8 | Int($1) }
        guard length <= bytesMax else { throw .tooLarge }
        return try receive(exactly: length)
    }

    private func receive(exactly count: Int) throws(Problem) -> [UInt8] {
        var bytes: [UInt8] = []
        while bytes.count < count {
            let more = try receive(atMost: min(count - bytes.count, 256 << 10))
            if more.isEmpty { throw .closed("the response is incomplete") }
            bytes += more
        }
        return bytes
    }

    /// Everything until the server closes the connection, up to 1 MiB.
    package func receiveAll() throws(Problem) -> [UInt8] {
        var bytes: [UInt8] = []
        while bytes.count < Self.bytesMax {
            let more = try receive()
            if more.isEmpty { break }
            bytes += more
        }
        return bytes
    }

    private static let bytesMax: Int = 1 << 20

    /// Empty at the end of the stream.
    private func receive(atMost countMax: Int = 16 << 10) throws(Problem) -> [UInt8] {
        var chunk = [UInt8](repeating: 0, count: countMax)
        while true {
            if !socket.hasBufferedInput { try wait(for: POLLIN) }
            guard let tls = socket.tls else {
                let count = nt_receive(socket.fd, &chunk, chunk.count)
                if count >= 0 { return Array(chunk[..<count]) }
                if errno == EAGAIN || errno == EINTR { continue }
                throw .closed(describe(errno))
            }
            switch chunk.withUnsafeMutableBytes({ tls.read(into: $0) }) {
            case .done(let count): return Array(chunk[..<count])
            case .closed: return []
            case .failed(let reason): throw .tls(reason)
            case .wantsRead, .wantsWrite: continue
            }
        }
    }

    private func isDone(_ progress: Socket.Progress) throws(Problem) -> Bool {
        switch progress {
        case .done: return true
        case .blocked: return false
        case .failed(let reason): throw socket.handshakeFailure == nil ? .closed(reason) : .tls(reason)
        }
    }

    private func wait(for events: Int32) throws(Problem) {
        let timeoutMs = deadline.map { max(0, $0.milliseconds(since: now())) } ?? timeoutMs
        var poller = pollfd(fd: socket.fd, events: Int16(events), revents: 0)
        if poll(&poller, 1, Int32(clamping: timeoutMs)) == 0 {
            throw .unreachable("no response within \(timeoutMs) ms")
        }
    }
}
