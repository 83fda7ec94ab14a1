package import BrokerRuntime
package import Partitions
package import Vocabulary

/// Decides when a connection moves to another data loop.
///
/// Clients keep one connection for a group's coordinator. On the shard's loop, its heartbeats and commits need no
/// messages between loops. A connection that produces or fetches goes where `LoopLoads` says.
package struct LoopAffinity {
    private enum State {
        /// The other loop that executed the last `count` requests.
        case routing(to: LoopID?, count: Int)
        case transferring(count: Int, target: LoopID?)
        case pinned
    }

    private static let requestsBeforeMove: Int = 8

    private var state: State = .routing(to: nil, count: 0)
    private var hasMoved: Bool
    private var staysUntil: Instant = Instant(nanoseconds: .min)
    private var measuredCost: Int = 0

    /// - Parameter hasMoved: raises the threshold, so that a connection shared by several groups rarely moves.
    init(hasMoved: Bool = false) { self.hasMoved = hasMoved }

    /// - Parameter other: nil unless the whole request goes to another data loop.
    /// - Returns: where to move.
    mutating func noteRequest(to other: LoopID?) -> LoopID? {
        guard case .routing(let last, let before) = state else { return nil }
        let count = other == last ? before + 1 : 1
        state = .routing(to: other, count: count)
        return count >= (hasMoved ? 1000 : Self.requestsBeforeMove) ? other : nil
    }

    /// For a Produce or Fetch request. The second one places the connection.
    /// - Returns: where to move.
    mutating func noteTransfer(on loop: LoopEnvironment) -> LoopID? {
        if case .routing = state { state = .transferring(count: 0, target: nil) }
        guard case .transferring(let count, var target) = state, loop.now >= staysUntil else { return nil }
        if count == 1 {
            target = target ?? place(on: loop.broker.loopLoads.preferred, from: loop.id)
        }
        state = .transferring(count: count + 1, target: target)
        return target
    }

    /// - Returns: `preferred`, if the connection is elsewhere and has not been placed before.
    package mutating func place(on preferred: LoopID, from current: LoopID) -> LoopID? {
        exchange(&hasMoved, with: true) || preferred == current ? nil : preferred
    }

    /// The growth of `total` since the last call. Nil unless the connection produces or fetches, and can move.
    mutating func takeCost(total: Int) -> Int? {
        guard case .transferring = state else { return nil }
        return total &- exchange(&measuredCost, with: total)
    }

    /// Takes effect with its next Produce or Fetch request.
    mutating func move(to loop: LoopID) {
        if case .transferring(let count, _) = state { state = .transferring(count: count, target: loop) }
    }

    /// Prevents moves, because this loop has state of the connection.
    mutating func pin() { state = .pinned }

    fileprivate mutating func stay(until time: Instant) { staysUntil = max(staysUntil, time) }
}

extension BrokerConnection {
    /// Also cancels a move that has begun.
    package func stayOnLoop(until time: Instant, _ turn: LoopTurn) {
        client.affinity.stay(until: time)
        if targetLoop.take() != nil { turn.markDirty(self) }
    }
}
