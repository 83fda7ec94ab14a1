import BrokerRuntime
import CLinux
import Glibc
import TLS
import Vocabulary

/// The life of a TLS session on a loop: handshake, input that epoll cannot see, and the end.
extension LoopThread {
    /// The socket of a connection in its handshake is ready, or has failed. In both cases it may hold an alert.
    @_optimize(none)
    func continueHandshake(_ connection: SocketConnection, _ handshake: ServerHandshake) {
        switch handshake.opening() {
        case .nothingYet: break
        case .closed: drop(connection)  // A health check or a port scan.
        case .plaintext:
            guard handshake.listener.allowsPlaintext else { return refuse(connection, .plaintextOnTLSPort) }
            connection.endHandshake(with: nil)
            sendAndResume(connection)
        case .tls:
            let (mailbox, key) = (mailbox, connection.key)
            // With no events requested, epoll would still report a hangup while the pool has the session.
            guard nt_epoll_remove(epoll, connection.descriptor) == 0 else { return drop(connection) }
            // An ordinary handshake that waits for the pool counts against the pool's own limit.
            if connection.unauthenticatedBytes < 2 * TLSSession.handshakeBytesMin {
                charge(connection, unauthenticatedBytes: 0)
            }
            if !context.handshakePool.submit(handshake, done: { mailbox.post(.handshakeStepped(key)) }) {
                refuse(connection, .overloaded)
            }
        }
    }

    @_optimize(none)
    func handshakeStepped(_ key: ConnectionKey) {
        guard let connection = connections[key], let handshake = connection.handshake else { return }
        switch handshake.outcome {
        case .closed, .failed: return refuse(connection, handshake.session?.failure ?? .peerClosed)
        case .wantsRead: connection.interest = NT_READABLE
        case .wantsWrite: connection.interest = NT_WRITABLE
        case .done:
            handshake.listener.countHandshake()
            connection.interest = NT_READABLE
            connection.endHandshake(with: handshake.session)
            connection.isNew = false
            connection.broker.transport = .tls(subject: handshake.peerSubject)
        }
        guard nt_epoll_add(epoll, connection.descriptor, connection.interest, key.word) == 0 else {
            return drop(connection)
        }
        if connection.handshake == nil { return sendAndResume(connection) }
        charge(connection, unauthenticatedBytes: handshake.session?.handshakeBytes ?? 0)
    }

    func charge(_ connection: SocketConnection, unauthenticatedBytes bytes: Int) {
        guard bytes != connection.unauthenticatedBytes else { return }
        connection.unauthenticatedBytes = bytes
        if connection.memory == nil {
            authenticationMemory.quorum.charge(connection.key, bytes: bytes)
        } else {
            authenticationMemory.clients.charge(connection.key, bytes: bytes)
        }
    }

    func enforceAuthenticationBudget() {
        guard authenticationMemory.clients.isExceeded || authenticationMemory.quorum.isExceeded else {
            return
        }
        for key in authenticationMemory.clients.excess() + authenticationMemory.quorum.excess() {
            if let connection = connections[key] { refuse(connection, .memoryExceeded) }
        }
    }

    func closeUnauthenticated() {
        enforceAuthenticationBudget()
        while let key = authenticationDeadlines.takeDue(now.instant) {
            guard let connection = connections[key] else { continue }
            let awaitsAuthentication = connection.broker.awaitsAuthentication
            guard let handshake = connection.handshake else {
                if awaitsAuthentication { refuse(connection, .authenticationTimeout) }
                continue
            }
            if handshake.hasStarted || !handshake.listener.allowsPlaintext {
                refuse(connection, .handshakeTimeout)
            } else if awaitsAuthentication {
                refuse(connection, .authenticationTimeout)
            } else {
                // It may be an idle plaintext client, or start a handshake later.
                authenticationDeadlines.add(key, now: now.instant)
            }
        }
    }

    @_optimize(none)
    func refuse(_ connection: SocketConnection, _ failure: HandshakeFailure) {
        connection.handshake?.listener.countHandshakeFailure()
        context.refusals.refused(failure, peer: connection.broker.peer, listener: connection.broker.listener)
        drop(connection)
    }

    /// Reads the connections whose session holds input. Their sockets may be empty, so epoll does not report them.
    func readBuffered() {
        if bufferedInputQueue.isEmpty { return }
        let queued = bufferedInputQueue
        bufferedInputQueue.removeAll(keepingCapacity: true)
        for connection in queued {
            connection.isQueuedToRead = false
            if connection.broker.hostIndex >= 0 { readAndSettle(connection) }
        }
    }

    /// Before the socket of an established session is closed.
    @_optimize(none)
    func endSession(_ session: TLSSession, of connection: SocketConnection) {
        if connection.isNew {
            // A dialed broker that rejects our certificate resets the connection, and its alert may be unread.
            withUnsafeTemporaryAllocation(byteCount: 1, alignment: 1) { _ = session.read(into: $0) }
        }
        if let failure = session.failure { context.refusals.failed(failure, peer: connection.broker.peer) }
        session.shutdown()
    }
}
