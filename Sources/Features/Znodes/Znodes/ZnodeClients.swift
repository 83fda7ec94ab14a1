import BrokerRuntime
import Configuration
import Vocabulary

/// The ZooKeeper clients of this broker, and how much they are owed: what waits for the leader, and what they have to read.
struct ZnodeClients {
    private let outstandingMax: Int
    private(set) var byConnection: [UInt64: ZooKeeperConnection] = [:]
    private var bySession: [Int64: UInt64] = [:]
    /// Requests that wait for the leader, or behind one that does, and their bytes. Not those of clients that do not
    /// read: others must not wait for them.
    private(set) var outstanding = 0
    private(set) var outstandingBytes = 0
    /// Clients whose answers wait until they have read those before, or for the next turn; in the order in which they came to.
    private(set) var awaitingRoom: [UInt64] = []
    /// Sent in this turn, and since it was last looked who reads.
    var bytesThisTurn = 0
    var bytesSinceLook = 0
    /// Connections that are not read, since too much is outstanding.
    var paused: [UInt64] = []
    var statistics = ClientStatistics()
    var requests: Int64 = 0
    private var nextReadOnlySession: Int64 = -1

    init(_ config: BrokerConfig) { outstandingMax = config[ZnodeProperties.globalOutstandingLimit] }

    subscript(connection: UInt64) -> ZooKeeperConnection? { byConnection[connection] }

    /// In the order in which they came.
    var all: [ZooKeeperConnection] { byConnection.values.sorted { $0.connection.id < $1.connection.id } }

    mutating func add(_ client: ZooKeeperConnection) { byConnection[client.connection.id] = client }

    mutating func remove(_ connection: UInt64) -> ZooKeeperConnection? {
        guard let client = byConnection.removeValue(forKey: connection) else { return nil }
        if client.awaitsRoom { awaitingRoom.removeAll { $0 == connection } } else { count(client, by: -1) }
        return client
    }

    /// Its session has no connection any more.
    /// - Returns: false when another connection has taken the session over.
    mutating func forget(_ client: ZooKeeperConnection) -> Bool {
        guard bySession[client.session] == client.connection.id else { return false }
        bySession[client.session] = nil
        return true
    }

    // MARK: - Requests that wait

    var isBusy: Bool { outstanding >= outstandingMax || outstandingBytes >= Self.outstandingBytesMax }
    var isCalm: Bool {
        outstanding * 2 < outstandingMax && outstandingBytes * 2 < Self.outstandingBytesMax
    }
    private static let outstandingBytesMax = 32 << 20

    mutating func wait(_ slot: ZooKeeperConnection.Slot, of client: ZooKeeperConnection) {
        client.wait(slot)
        outstanding += 1
        outstandingBytes += slot.bytes
    }

    mutating func takeReady(of client: ZooKeeperConnection) -> ZooKeeperConnection.Slot? {
        guard let slot = client.takeReady() else { return nil }
        outstanding -= 1
        outstandingBytes -= slot.bytes
        return slot
    }

    private mutating func count(_ client: ZooKeeperConnection, by sign: Int) {
        outstanding += sign * client.outstanding
        outstandingBytes += sign * client.outstandingBytes
    }

    mutating func awaitRoom(_ client: ZooKeeperConnection) {
        count(client, by: -1)
        client.awaitsRoom = true
        awaitingRoom.append(client.connection.id)
    }

    mutating func gotRoom(_ client: ZooKeeperConnection) {
        awaitingRoom.removeAll { $0 == client.connection.id }
        client.awaitsRoom = false
        count(client, by: 1)
    }

    // MARK: - Sessions

    func client(ofSession session: Int64) -> ZooKeeperConnection? { bySession[session].flatMap { byConnection[$0] } }

    /// The session is this connection's from here on.
    /// - Returns: the connection that had it before.
    mutating func opened(_ client: ZooKeeperConnection) -> UInt64? {
        bySession.updateValue(client.connection.id, forKey: client.session)
    }

    mutating func takeReadOnlySession() -> Int64 {
        defer { nextReadOnlySession -= 1 }
        return nextReadOnlySession
    }
}
