import BrokerRuntime
import CLinux
import Glibc
import Logging
import TLS
import Vocabulary

/// A Kafka client of a controller listener, on its way from the quorum loop to a data loop.
struct AdminClientConnection: Sendable {
    let descriptor: Int32
    let listener: String
    let peer: String
    let peerPort: UInt16
    let transport: TransportSecurity
    /// Read from the socket, and not yet handled.
    let received: [UInt8]
    /// The sending loop keeps no reference to it.
    nonisolated(unsafe) let tls: TLSSession?
}

/// A controller listener speaks the quorum's protocol and Kafka's (KIP-919). The first frame tells them apart.
///
/// A Kafka client continues on a data loop, which authenticates it from the start and applies the clients' limits.
/// It therefore takes neither the quorum loop's time nor the connection slots of other nodes.
extension LoopThread {
    /// ApiVersions and SaslHandshake, with which clients begin, are far smaller.
    private static var firstRequestBytesMax: Int32 { 64 << 10 }

    /// - Parameter bytes: all that the connection has received.
    /// - Returns: whether the connection has left this loop.
    @_optimize(none)
    func handOverIfKafkaClient(_ connection: SocketConnection, _ bytes: UnsafeMutableRawBufferPointer) -> Bool
    {
        guard bytes.count > 4 else { return false }
        connection.mayBeKafkaClient = false
        let length = Int32(bigEndian: bytes.loadUnaligned(as: Int32.self))
        // After the length comes the high byte of an API key, or the kind of a quorum frame, which is never 0.
        // Until the data loops run, the quorum loop refuses the client.
        guard bytes[4] == 0, (8...Self.firstRequestBytesMax).contains(length), context.gate.isServing,
            nt_epoll_remove(epoll, connection.descriptor) == 0
        else { return false }
        let broker = connection.broker
        let client = AdminClientConnection(
            descriptor: connection.descriptor, listener: broker.listener, peer: broker.peer,
            peerPort: broker.peerPort,
            transport: broker.transport, received: Array(bytes), tls: connection.release())
        forget(connection)
        context.mailboxes[0].post(.adminClient(client))
        return true
    }

    @_optimize(none)
    func adopt(_ client: AdminClientConnection) {
        if isFinishing { return _ = close(client.descriptor) }
        var limits: ConnectionLimits = context.limits
        if let refusal = limits.admit(client.peer) {
            guard refusal == .total, let reserve = limits.reserve, reserve.admit(client.peer) == nil else {
                acceptor?.refuse(refusal.property)
                close(client.descriptor)
                return
            }
            limits = reserve
        }
        let broker = logic.open(listener: client.listener, peer: client.peer, now: now)
        (broker.peerPort, broker.transport) = (client.peerPort, client.transport)
        let connection = insert(
            client.descriptor, broker, limits: limits, memory: context.memory,
            transport: .init(client.tls))
        connection.isNew = false
        if broker.awaitsAuthentication { authenticationDeadlines.add(connection.key, now: now.instant) }
        guard nt_epoll_add(epoll, client.descriptor, connection.interest, connection.key.word) == 0 else {
            return drop(connection)
        }
        var received = client.received
        received.withUnsafeMutableBytes { process(connection, $0) }
        updateInterest(connection)
    }
}
