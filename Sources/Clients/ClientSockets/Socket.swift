import Client
import SystemCalls
import TLS

/// One TCP connection of a driver: non-blocking, with what is yet to be sent and what has arrived.
final class Socket {
    enum Progress { case done, blocked, failed(String) }

    let fd: Int32
    let host: String
    let inbox = ReceiveBuffer()
    /// The TCP connection is established.
    private(set) var isConnected = false
    /// And so is TLS, if it is used.
    private(set) var isOpen = false
    /// Set before the connection is established.
    var tls: TLSSession?
    /// The host's other addresses, to try if this one refuses the connection.
    var untriedAddresses: [String] = []
    private var hasReceived = false
    var isWatchingWrites = true
    /// The last read filled all the space there was: more may wait. If not, epoll tells when there is more.
    private(set) var mayHaveMore = false
    private var outbox: [[UInt8]] = []
    private var first = 0  // The frame being sent; those before it are gone.
    private var sent = 0  // How much of it is gone too.

    /// Starts connecting to a numeric address.
    convenience init(host: String, port: Int32) throws(SystemError) {
        let fd = nt_start_connecting(host, UInt16(truncatingIfNeeded: port))
        guard fd >= 0 else { throw SystemError(describe(errno)) }
        _ = nt_tune_connection(fd, 60, 0, 0)
        self.init(fd: fd, host: host)
    }

    init(fd: Int32, host: String) { (self.fd, self.host) = (fd, host) }

    deinit {
        tls?.shutdown()
        close(fd)
    }

    var hasOutput: Bool { first < outbox.count }

    /// Small frames that wait together go out together: one system call for many.
    func enqueue(_ frame: [UInt8]) {
        let last = outbox.count - 1
        let isUntouched = last > first || (last == first && sent == 0)
        if isUntouched, outbox[last].count + frame.count <= Self.joinedBytesMax {
            outbox[last] += frame
        } else {
            outbox.append(frame)
        }
    }

    private static let joinedBytesMax = 16 * 1024

    /// The connection attempt ended: nil when it succeeded, else why not.
    func finishConnecting() -> String? {
        var error: Int32 = 0
        var size = socklen_t(MemoryLayout<Int32>.size)
        getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size)
        isConnected = error == 0
        isOpen = isConnected && tls == nil
        return error == 0 ? nil : describe(error)
    }

    /// Why TLS failed before the server sent any data. With TLS 1.3, that includes a rejected client certificate.
    var handshakeFailure: String? { hasReceived ? nil : tls?.failure?.reason }
    var hasBufferedInput: Bool { tls?.hasBufferedInput ?? false }
    var wantsWrite: Bool { (isOpen && hasOutput) || tls?.hasUnsentOutput == true }

    /// Call whenever the connected socket is ready, until it is open.
    func continueHandshake() -> Progress {
        let outcome = tls?.handshake() ?? .done(0)
        isOpen = outcome == .done(0)
        return outcome == .closed ? .failed(closedDuringHandshake) : progress(outcome)
    }

    private func progress(_ outcome: TLSSession.Outcome) -> Progress {
        switch outcome {
        case .done: .done
        case .wantsRead, .wantsWrite: .blocked
        case .closed: .failed("the broker closed the connection")
        case .failed(let reason): .failed(reason)
        }
    }

    private func sendAll(through tls: TLSSession) -> Progress {
        while first < outbox.count {
            let outcome = outbox[first].withUnsafeBytes { tls.write(UnsafeRawBufferPointer(rebasing: $0[sent...])) }
            guard case .done(let count) = outcome else {
                // The server's alert says why it has closed the connection.
                if outcome == .closed, !hasReceived, case .failed(let reason) = receiveOnce() { return .failed(reason) }
                return progress(outcome)
            }
            advance(by: count)
        }
        outbox.removeAll(keepingCapacity: true)
        first = 0
        return tls.hasUnsentOutput ? progress(tls.flush()) : .done
    }

    private func advance(by count: Int) {
        sent += count
        guard sent == outbox[first].count else { return }
        outbox[first] = []
        first += 1
        sent = 0
    }

    private func receiveOnce(through tls: TLSSession) -> Progress {
        var outcome = TLSSession.Outcome.wantsRead
        inbox.fill { space in
            outcome = tls.read(into: space)
            guard case .done(let count) = outcome else { return 0 }
            hasReceived = true
            mayHaveMore = count == space.count || tls.hasBufferedInput
            return count
        }
        return progress(outcome)
    }

    func sendAll() -> Progress {
        if let tls { return sendAll(through: tls) }
        while first < outbox.count {
            let more = first + 1 < outbox.count
            let count = outbox[first].withUnsafeBytes { bytes in
                var piece = iovec(
                    iov_base: UnsafeMutableRawPointer(mutating: bytes.baseAddress! + sent),
                    iov_len: bytes.count - sent)
                return nt_send(fd, &piece, 1, more ? 1 : 0)
            }
            if count < 0 {
                if errno == EAGAIN { return .blocked }
                if errno == EINTR { continue }
                return .failed(describe(errno))
            }
            advance(by: count)
        }
        outbox.removeAll(keepingCapacity: true)
        first = 0
        return .done
    }

    /// Reads once. `.done` when something came, so that frames can be taken out before the next read.
    func receiveOnce() -> Progress {
        if let tls { return receiveOnce(through: tls) }
        while true {
            var count = 0
            inbox.fill { space in
                count = nt_receive(fd, space.baseAddress, space.count)
                mayHaveMore = count == space.count
                return count
            }
            if count > 0 { return .done }
            if count == 0 { return .failed("the broker closed the connection") }
            if errno == EAGAIN { return .blocked }
            if errno != EINTR { return .failed(describe(errno)) }
        }
    }
}

let closedDuringHandshake = "the connection was closed during the TLS handshake, so the listener may not use TLS"

/// What the system said, in lower case, for the middle of a sentence.
package struct SystemError: Error, CustomStringConvertible {
    package let description: String
    package init(_ text: String) { description = text }
}

package func describe(_ errno: Int32) -> String {
    guard let text = strerror(errno) else { return "error \(errno)" }
    let words = String(cString: text)
    return words.prefix(1).lowercased() + words.dropFirst()
}
