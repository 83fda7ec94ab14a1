package import Assembly
import BrokerCore
package import BrokerRuntime
package import Partitions
package import Vocabulary

/// A loop of a broker as the host sees it: the host's `LoopLogic`, in the same words.
package protocol SimulatedLoop: AnyObject {
    func open(listener: String, peer: String, now: Moment) -> BrokerConnection
    func received(_ connection: BrokerConnection, _ bytes: UnsafeMutableRawBufferPointer, now: Moment) -> Int
    func closed(_ connection: BrokerConnection)
    func dialed(_ token: UInt64, peer: String, now: Moment) -> BrokerConnection?
    func dialFailed(_ token: UInt64, _ failure: DialFailure, now: Moment)
    func deliver(_ message: any LoopMessage, now: Moment)
    func advance(to now: Moment) -> Instant?
    func takeDirty() -> [BrokerConnection]
    func takeOutbound() -> [LoopEffect]
    /// The last call of an orderly stop.
    func shutdown(now: Moment)
}

extension SimulatedLoop {
    package func dialed(_ token: UInt64, peer: String, now: Moment) -> BrokerConnection? {
        invariantFailed("unrequested connection to \(peer)")
    }
    package func dialFailed(_ token: UInt64, _ failure: DialFailure, now: Moment) {
        invariantFailed("an unrequested connection failed: \(failure.reason)")
    }
    package func shutdown(now: Moment) {}
}

extension DataLoop: SimulatedLoop {}

extension QuorumLoop: SimulatedLoop {}

/// It has no connections.
extension ControlLoop: SimulatedLoop {
    package func open(listener: String, peer: String, now: Moment) -> BrokerConnection {
        invariantFailed("a connection was assigned to the control loop")
    }
    package func received(_ connection: BrokerConnection, _ bytes: UnsafeMutableRawBufferPointer, now: Moment)
        -> Int
    { 0 }
    package func closed(_ connection: BrokerConnection) {}
    package func takeDirty() -> [BrokerConnection] { [] }
}

/// A broker that has come up: its loops, and who takes the connections of which port.
package struct BootedBroker {
    package struct Port {
        package let number: UInt16
        package let listener: String
        /// Connections are dealt to these.
        package let loops: [LoopID]
    }
    package var loops: [(id: LoopID, logic: any SimulatedLoop)]
    package var ports: [Port]
    /// For the checkers.
    package var probe: (any ReplicaProbe)?
    package var topology: SharedTopology?
    /// What is added once the broker says that it is up.
    package struct Rest {
        package let loops: (Moment) -> [(id: LoopID, logic: any SimulatedLoop)]
        package let ports: [Port]
    }
    package var whenUp: Rest?
    /// Whether an orderly stop need not wait any longer.
    package var hasLeft: () -> Bool = { true }
    /// Whether a log directory is offline until the next start.
    package var hasLostDisk: () -> Bool = { false }
    /// Whether its metadata log has yet to catch up with a leader's.
    var isCatchingUp: () -> Bool = { false }
    var hasHandedOver: () -> Bool = { true }
    var syncingBytes: () -> Int = { 0 }
    var closedLogCount: () -> Int = { 0 }
    var stateBytes: () -> Int = { 0 }
    var tailBytes: () -> Int = { 0 }
    var shareStateBytes: () -> Int = { 0 }
    var committedRecordsTruncated: () -> UInt64 = { 0 }
}
