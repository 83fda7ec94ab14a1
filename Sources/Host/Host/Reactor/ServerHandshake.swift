import Glibc
import Synchronization
import TLS

/// The TLS handshake of an accepted connection. Its loop waits for the socket; `HandshakePool` runs the steps.
///
/// The two take turns: from `submit` until the pool's message arrives, the loop calls only `abandon`.
final class ServerHandshake: @unchecked Sendable {
    enum Opening {
        case nothingYet
        case closed
        case plaintext
        case tls
    }

    /// The content type of a TLS handshake record. As a frame length, it would announce more than 350 MiB.
    static let firstByte: UInt8 = 22

    let listener: ListenerTLS
    /// Goes to the front of the queue: the quorum must not wait behind clients.
    let isUrgent: Bool
    /// The peer says that it is a broker.
    private(set) var hasBrokerMark: Bool = false
    private(set) var hasStarted: Bool = false
    private(set) var session: TLSSession?
    private(set) var outcome: TLSSession.Outcome = .wantsRead
    private(set) var peerSubject: String?
    private let descriptor: Int32
    private let isAbandoned: Atomic<Bool> = Atomic(false)

    init(descriptor: Int32, listener: ListenerTLS, isUrgent: Bool) {
        self.descriptor = descriptor
        self.listener = listener
        self.isUrgent = isUrgent
    }

    deinit {
        if isAbandoned.load(ordering: .acquiring) { close(descriptor) }
    }

    /// Tells from the first byte, which stays in the socket, what the peer speaks.
    func opening() -> Opening {
        if hasStarted { return .tls }
        var bytes = [UInt8](repeating: 0, count: BrokerMark.prefixBytes)
        let count = recv(descriptor, &bytes, BrokerMark.prefixBytes, Int32(MSG_PEEK | MSG_DONTWAIT))
        if count < 0, errno == EAGAIN || errno == EINTR { return .nothingYet }
        if count <= 0 { return .closed }
        hasStarted = bytes[0] == Self.firstByte
        hasBrokerMark = hasStarted && BrokerMark.isPresent(in: bytes[..<count])
        return hasStarted ? .tls : .plaintext
    }

    func step() {
        guard !isAbandoned.load(ordering: .acquiring) else { return }
        let session =
            self.session
            ?? TLSSession(context: listener.contexts.server, descriptor: descriptor, peerHost: nil)
        self.session = session
        outcome = session.handshake()
        guard case .done = outcome else { return }
        peerSubject = session.peerSubject
        // TLS 1.3 ends with a message from the client, whose Nagle algorithm would hold its first request back
        // until our delayed acknowledgment.
        var on: Int32 = 1
        setsockopt(descriptor, Int32(IPPROTO_TCP), TCP_QUICKACK, &on, socklen_t(MemoryLayout<Int32>.size))
    }

    /// Takes over the descriptor, and closes it once the pool is done with it. If the loop closed it, a running step
    /// could write to the next connection that gets its number.
    func abandon() { isAbandoned.store(true, ordering: .releasing) }
}
