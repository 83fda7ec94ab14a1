import Glibc
import Platform
import TLS
import Vocabulary

/// A TCP or TLS connection whose calls block until the deadline. It never raises SIGPIPE.
final class SocketStream: @unchecked Sendable {  // One thread uses it at a time.
    private let descriptor: Int32
    private var session: TLSSession?
    private var deadline: Deadline
    private var unread: ArraySlice<UInt8> = []
    private(set) var hasReceived: Bool = false

    private static let lineBytesMax: Int = 16 << 10
    private static let closed: HTTPError = HTTPError(.unavailable, "the server closed the connection")

    /// - Parameter address: numeric.
    init(address: String, port: UInt16, connectMs: Int64, deadline: Deadline) throws(HTTPError) {
        var hints = addrinfo()
        hints.ai_flags = AI_NUMERICHOST
        var found: UnsafeMutablePointer<addrinfo>?
        guard getaddrinfo(address, String(port), &hints, &found) == 0, let peer = found?.pointee else {
            throw Self.cannotConnect(EAFNOSUPPORT)
        }
        defer { freeaddrinfo(found) }
        self.deadline = deadline
        descriptor = socket(
            peer.ai_family, Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { throw Self.cannotConnect(errno) }
        // With little unsent data in the kernel, a completed write is real progress.
        for (option, value) in [(TCP_NODELAY, Int32(1)), (TCP_NOTSENT_LOWAT, 256 << 10)] {
            setsockopt(descriptor, Int32(IPPROTO_TCP), option, [value], 4)
        }
        guard connect(descriptor, peer.ai_addr, peer.ai_addrlen) == 0 || errno == EINPROGRESS else {
            throw Self.cannotConnect(errno)
        }
        let end = SystemClock.instant().adding(milliseconds: connectMs)
        while !isReady(for: POLLOUT, withinMs: deadline.remainingMs) {
            guard SystemClock.instant() < end, deadline.remainingMs > 0 else {
                throw Self.cannotConnect(ETIMEDOUT)
            }
        }
        var (code, size): (Int32, socklen_t) = (0, 4)
        getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &code, &size)
        guard code == 0 else { throw Self.cannotConnect(code) }
    }

    deinit { if descriptor >= 0 { close(descriptor) } }

    func startTLS(_ context: TLSContext, host: String) throws(HTTPError) {
        let session = TLSSession(context: context, descriptor: descriptor, peerHost: host)
        self.session = session
        while true {
            switch session.handshake() {
            case .done: return
            case .wantsRead: try wait(for: POLLIN)
            case .wantsWrite: try wait(for: POLLOUT)
            case .closed: throw Self.closed
            case .failed(let reason):
                throw HTTPError(.handshake, reason)
            }
        }
    }

    /// - Returns: false if the server has closed the connection or sent stray bytes.
    func reuse(until deadline: Deadline) -> Bool {
        (self.deadline, hasReceived) = (deadline, false)
        return unread.isEmpty && session?.hasBufferedInput != true && !isReady(for: POLLIN, withinMs: 0)
    }

    /// - Returns: false if the server responded or closed the connection before it had taken everything.
    func write(_ bytes: [UInt8]) throws(HTTPError) -> Bool {
        var sent = 0
        while sent < bytes.count {
            try deadline.requireTimeLeft()
            switch bytes[sent...].withUnsafeBytes(writeOnce) {
            case .done(let count):
                sent += count
                deadline.advance(bytes: count)
            case .wantsRead, .wantsWrite:
                try wait(for: POLLOUT | POLLIN)
                if isReady(for: POLLIN, withinMs: 0), bufferOnce() != .wantsRead { return false }
            case .closed, .failed: return false
            }
        }
        return true
    }

    func readLine() throws(HTTPError) -> String {
        while true {
            if let end = unread.firstIndex(of: 0x0A) {
                let line = unread[..<end]
                unread = unread[(end + 1)...]
                return String(decoding: line.last == 0x0D ? line.dropLast() : line, as: UTF8.self)
            }
            guard unread.count < Self.lineBytesMax else { throw HTTPResponse.malformed }
            guard try receive(bufferOnce) > 0 else { throw Self.closed }
        }
    }

    /// Receives directly into the result.
    func read(count: Int) throws(HTTPError) -> [UInt8] {
        var failure: HTTPError?
        let bytes = [UInt8](unsafeUninitializedCapacity: count) { buffer, filled in
            filled = buffer.initialize(fromContentsOf: unread.prefix(count))
            unread = unread.dropFirst(filled)
            do throws(HTTPError) {
                while filled < count {
                    let rest = UnsafeMutableRawBufferPointer(
                        start: buffer.baseAddress! + filled, count: count - filled)
                    let received = try receive { readOnce(into: rest) }
                    guard received > 0 else { throw Self.closed }
                    filled += received
                }
            } catch {
                failure = error
            }
        }
        if let failure { throw failure }
        return bytes
    }

    /// Nil at the end of the stream.
    func readAvailable() throws(HTTPError) -> ArraySlice<UInt8>? {
        if unread.isEmpty, try receive(bufferOnce) == 0 { return nil }
        return exchange(&unread, with: [])
    }

    /// - Returns: the number of bytes that `attempt` read, or 0 at the end of the stream.
    private func receive(_ attempt: () -> TLSSession.Outcome) throws(HTTPError) -> Int {
        while true {
            try deadline.requireTimeLeft()
            switch attempt() {
            case .done(let count):
                hasReceived = true
                deadline.advance(bytes: count)
                return count
            case .wantsRead: if session?.hasBufferedInput != true { try wait(for: POLLIN) }
            case .wantsWrite: try wait(for: POLLOUT)
            case .closed: return 0
            // With TLS 1.3, a rejected client certificate shows only now.
            case .failed(let reason):
                throw HTTPError(session?.failure != nil && !hasReceived ? .handshake : .unavailable, reason)
            }
        }
    }

    private func bufferOnce() -> TLSSession.Outcome {
        withUnsafeTemporaryAllocation(byteCount: 4096, alignment: 1) { buffer in
            let outcome = readOnce(into: buffer)
            if case .done(let count) = outcome {
                unread = (Array(unread) + UnsafeRawBufferPointer(rebasing: buffer[..<count]))[...]
            }
            return outcome
        }
    }

    private func readOnce(into buffer: UnsafeMutableRawBufferPointer) -> TLSSession.Outcome {
        session?.read(into: buffer)
            ?? Self.outcome(recv(descriptor, buffer.baseAddress, buffer.count, 0), blocked: .wantsRead)
    }

    private func writeOnce(_ bytes: UnsafeRawBufferPointer) -> TLSSession.Outcome {
        session?.write(bytes)
            ?? Self.outcome(
                send(descriptor, bytes.baseAddress, bytes.count, Int32(MSG_NOSIGNAL)), blocked: .wantsWrite)
    }

    private static func outcome(_ count: Int, blocked: TLSSession.Outcome) -> TLSSession.Outcome {
        if count >= 0 { return count > 0 ? .done(count) : .closed }
        return errno == EAGAIN || errno == EINTR ? blocked : .failed(String(cString: strerror(errno)))
    }

    private func wait(for events: Int32) throws(HTTPError) {
        repeat { try deadline.requireTimeLeft() } while !isReady(for: events, withinMs: deadline.remainingMs)
    }

    private func isReady(for events: Int32, withinMs: Int64) -> Bool {
        var entry = pollfd(fd: descriptor, events: Int16(events), revents: 0)
        return poll(&entry, 1, Int32(max(0, min(withinMs, Deadline.sliceMs)))) > 0
    }

    private static func cannotConnect(_ code: Int32) -> HTTPError {
        HTTPError(.unavailable, "cannot connect (\(String(cString: strerror(code))))")
    }
}
