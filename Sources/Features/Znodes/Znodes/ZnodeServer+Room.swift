import BrokerRuntime
import MetadataLog
import Vocabulary

/// Answers are made only as fast as they are read: a request of a few bytes may ask for millions, and a client need not read them.
///
/// A client has at most one answer too many waiting, and what it watches. Its other requests wait, and no more of
/// them are read, so that its session expires if it goes on like that.
extension ZnodeServer {
    /// Answers of one turn, about: heartbeats wait for its end.
    private static var turnBytesMax: Int { 8 << 20 }
    /// What all clients together may have to read, about.
    private var unreadBytesMax: Int { min(128 << 20, max(2 * settings.answerBytesMax, memoryBudget.scaled(128 << 20))) }
    /// It is looked who reads after so many bytes.
    private var lookBytes: Int { unreadBytesMax / 4 }

    func hasRoom(_ client: ZooKeeperConnection) -> Bool {
        clients.bytesThisTurn < Self.turnBytesMax
            && client.connection.output.byteCount < client.connection.outputMax
    }

    func awaitRoom(_ client: ZooKeeperConnection) {
        clients.awaitRoom(client)
        client.connection.isPaused = true
    }

    /// Clients that have read enough are answered further.
    package func answerThoseWithRoom() {
        for id in clients.awaitingRoom {
            guard clients.bytesThisTurn < Self.turnBytesMax else { return }
            guard let client = clients[id], hasRoom(client) else { continue }
            clients.gotRoom(client)
            if !clients.paused.contains(id) { client.connection.isPaused = false }
            turn.markDirty(client.connection)
            goOn(client)
        }
    }

    /// - Returns: whether there are answers that only this turn had no room for.
    func beginTurn() -> Bool {
        clients.bytesThisTurn = 0
        answerThoseWithRoom()
        return clients.bytesThisTurn >= Self.turnBytesMax && !clients.awaitingRoom.isEmpty
    }

    func noteWritten(_ bytes: Int) {
        clients.bytesThisTurn += bytes
        clients.bytesSinceLook += bytes
        guard clients.bytesSinceLook >= lookBytes else { return }
        clients.bytesSinceLook = 0
        var unread = clients.all.map { (client: $0, bytes: $0.connection.output.byteCount) }.sorted { $0.bytes < $1.bytes }
        var total = unread.reduce(0) { $0 + $1.bytes }
        while total > unreadBytesMax, let most = unread.popLast() {
            drop(most.client, "response buffer limit exceeded, and this client has the largest backlog")
            total -= most.bytes
        }
    }
}
