import Consensus
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerRuntime
@testable import Peers
@testable import Quorum

/// Other brokers, played by a test.
extension BrokerHarness {
    /// Another broker's connection, which has said who it is.
    func dialedByPeer(_ id: BrokerID = 2) -> BrokerConnection {
        let connection = quorum.open(listener: "CONTROLLER", peer: "10.0.0.2", now: now)
        let key = ReplicaKey(id: id, directory: UUID128(high: 1, low: 2))
        send(.hello(PeerHello(clusterID: broker.clusterID, key: key, voters: [])), on: connection)
        return connection
    }

    func send(_ frame: PeerFrame, on connection: BrokerConnection) {
        var bytes = frame.encode()
        let consumed = bytes.withUnsafeMutableBytes { quorum.received(connection, $0, now: now) }
        #expect(consumed == bytes.count)
        settle()
    }
}
