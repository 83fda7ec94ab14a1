import BrokerRuntime
import TLS

/// An idle connection on its way from one data loop to another. It still counts against its limits.
struct MovedConnection: Sendable {
    let descriptor: Int32
    let origin: RequestOrigin
    let peer: String
    let peerPort: UInt16
    let limits: ConnectionLimits?
    let memory: RequestMemory?
    let transport: TransportSecurity
    let usage: ConnectionUsage
    /// Read from the socket, and not yet handled.
    let received: [UInt8]
    /// The sending loop keeps no reference to it.
    nonisolated(unsafe) let tls: TLSSession?
}
