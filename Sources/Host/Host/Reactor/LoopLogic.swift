package import BrokerRuntime
import Platform
package import Vocabulary

/// What a data loop or the quorum loop runs: the broker's side of its connections. Tests have small ones of
/// their own.
package protocol LoopLogic: AnyObject, SendableMetatype {
    func open(listener: String, peer: String, now: Moment) -> BrokerConnection
    /// Whether the host may keep the bytes of a frame that announces that length, until it is whole. If not,
    /// `received` gets what is there at once, four bytes at least: to refuse it, or to take it for something
    /// that is no frame.
    func isAcceptable(frameLength: Int, on connection: BrokerConnection) -> Bool
    /// - Returns: how many bytes are done with. The rest is kept, and comes again with more behind it.
    func received(_ connection: BrokerConnection, _ bytes: UnsafeMutableRawBufferPointer, now: Moment) -> Int
    func closed(_ connection: BrokerConnection)
    /// Called instead of `closed` when a connection moves to its `targetLoop`, whose `adopt` receives the result.
    func release(_ connection: BrokerConnection) -> RequestOrigin
    func adopt(_ origin: RequestOrigin, peer: String, now: Moment) -> BrokerConnection
    func deliver(_ message: any LoopMessage, now: Moment)
    func advance(to now: Moment) -> Instant?
    /// False saves the calls of `takeDirty` and `takeOutbound`.
    var hasDirty: Bool { get }
    var hasOutbound: Bool { get }
    func reportLoad(percent: Int, now: Moment)
    func takeDirty() -> [BrokerConnection]
    func takeOutbound() -> [LoopEffect]
    /// A `.dial` has succeeded.
    /// - Parameter peer: the numeric address that answered.
    /// - Returns: nil: not wanted any more; it is closed.
    func dialed(_ token: UInt64, peer: String, now: Moment) -> BrokerConnection?
    /// A `.dial` has failed, at every address of its host.
    func dialFailed(_ token: UInt64, _ failure: DialFailure, now: Moment)
    /// The loop is about to stop. Lifts the throttle of a connection whose writes would be lost if it closed now.
    /// - Returns: nil for other connections.
    func drainWrites(of connection: BrokerConnection) -> UnacknowledgedSource?
    /// Writes of closed connections are on their way to other brokers.
    var hasForwardedWrites: Bool { get }
    /// The last call, after every connection was closed. May block.
    func shutdown(now: Moment)
}

extension LoopLogic {
    package func dialed(_ token: UInt64, peer: String, now: Moment) -> BrokerConnection? {
        invariantFailed("unexpected outbound connection to \(peer)")
    }

    package func dialFailed(_ token: UInt64, _ failure: DialFailure, now: Moment) {
        invariantFailed("failure of an unknown outbound connection: \(failure.reason)")
    }

    package func release(_ connection: BrokerConnection) -> RequestOrigin {
        invariantFailed("this loop's connections cannot move")
    }

    package func adopt(_ origin: RequestOrigin, peer: String, now: Moment) -> BrokerConnection {
        invariantFailed("connections cannot move to this loop")
    }

    package func drainWrites(of connection: BrokerConnection) -> UnacknowledgedSource? { nil }
    package var hasForwardedWrites: Bool { false }
    package func shutdown(now: Moment) {}
    package var hasDirty: Bool { true }
    package var hasOutbound: Bool { true }
    package func reportLoad(percent: Int, now: Moment) {}
}

/// What the control loop's thread runs.
package protocol ControlLogic: AnyObject {
    func deliver(_ message: any LoopMessage, now: Moment)
    func advance(to now: Moment) -> Instant?
    func takeOutbound() -> [LoopEffect]
    /// The last call: make everything durable and mark the shutdown clean. May block.
    func shutdown(now: Moment)
}

/// What comes to the mailbox of a data loop or of the quorum loop.
enum HostMessage: Sendable {
    case broker(any LoopMessage)
    /// A connection that loop 0 accepted for this loop.
    indirect case adopt(descriptor: Int32, listener: OpenListener, peer: String, port: UInt16)
    indirect case moved(MovedConnection)
    indirect case adminClient(AdminClientConnection)
    case httpClient(descriptor: Int32, RequestOrigin)
    /// The addresses of a host that this loop wants to connect to.
    case resolved(dial: UInt32, Result<[String], ResolverPool.Failure>)
    /// There is room in memory for so many bytes that the connection's frame lacks.
    case placed(ConnectionKey, Int)
    /// The cold range that the connection waited for is in the page cache.
    case warmed(ConnectionKey)
    /// The pool has run a step of the connection's TLS handshake.
    case handshakeStepped(ConnectionKey)
    /// No more requests: answer what runs, close everything by that point, and end.
    case finish(by: Instant, drainMs: Int64 = 0)
}

/// A connection's place in its loop's table; the generation tells a later connection in the same place apart.
struct ConnectionKey: Hashable, Sendable {
    let slot: Int
    let generation: UInt32

    var word: UInt64 { UInt64(generation & 0x00FF_FFFF) << 32 | UInt64(slot) }
}
