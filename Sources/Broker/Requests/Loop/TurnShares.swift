import BrokerRuntime

/// How much of a data loop's turn one connection may take, and who goes on in a later one.
///
/// What requests cost is counted, not timed: a fixed part, their own bytes, those of their answers. A connection that has had
/// its share is read no further, and goes on behind those that stopped before it, a few of them in a turn. Once a turn is full
/// others with several requests in hand wait as well; who has only one is served. So a small request waits for a few shares,
/// however many others flood the loop.
///
/// Produce requests are not counted: a burst of them is written at once, and how much of them is read in a turn has a limit.
struct TurnShares {
    private var turn: UInt64 = 0
    private var costOfTurn = 0
    private var waiting: [BrokerConnection] = []

    /// About a millisecond of the dearest requests there are.
    static let shareMax = 16 << 10
    /// What the least request costs, as so many bytes.
    static let requestCost = 256
    /// What those that go on in one turn may have spent in their last, about.
    private static let dearMax = 1 << 20
    /// So many connections go on in one turn, and so many shares fill it.
    static let resumedMax = 8

    /// What a connection has had of the turn with that number.
    struct Spent {
        fileprivate var turn: UInt64 = 0
        fileprivate var cost = 0
    }

    init() { beginTurn() }

    mutating func beginTurn() {
        turn += 1
        costOfTurn = 0
    }

    mutating func charge(_ connection: BrokerConnection, bytes: Int) {
        if connection.client.spent.turn != turn { connection.client.spent = Spent(turn: turn) }
        connection.client.spent.cost += Self.requestCost + bytes
        costOfTurn += Self.requestCost + bytes
    }

    /// Whether the connection's next request may be served in this turn.
    /// - Parameter isFollowed: there is more behind it.
    func allows(_ connection: BrokerConnection, isFollowed: Bool) -> Bool {
        if connection.client.spent.turn == turn { return connection.client.spent.cost < Self.shareMax }
        return !isFollowed || costOfTurn < Self.resumedMax * Self.shareMax
    }

    /// The connection has more in hand than this turn allows.
    /// - Returns: whether it is the first that waits: then the loop must be told to go on.
    mutating func wait(_ connection: BrokerConnection) -> Bool {
        connection.awaitsTurn = true
        waiting.append(connection)
        return waiting.count == 1
    }

    /// Those whose turn it is now, each with a share however full the turn is, and whether others still wait.
    mutating func resume() -> (connections: [BrokerConnection], areOthersWaiting: Bool) {
        // Whose requests were dear may have more of them: few of these go on together.
        var cost = 0
        let resumed = Array(
            waiting.prefix(Self.resumedMax).prefix { connection in
                defer { cost += connection.client.spent.cost }
                return cost < Self.dearMax
            })
        waiting.removeFirst(resumed.count)
        for connection in resumed {
            connection.awaitsTurn = false
            connection.client.spent = Spent(turn: turn)
        }
        return (resumed, !waiting.isEmpty)
    }
}
