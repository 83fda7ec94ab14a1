import Partitions

/// Decides when a connection moves to the data loop that executes its requests.
///
/// Clients keep one connection for a group's coordinator. On the shard's loop, its heartbeats and commits need no
/// messages between loops.
struct LoopAffinity {
    private let requestsBeforeMove: Int
    /// The other loop that executed the last `count` requests.
    private var loop: LoopID?
    private var count: Int = 0
    private var isPinned: Bool = false

    /// - Parameter hasMoved: raises the threshold, so that a connection shared by several groups rarely moves.
    init(hasMoved: Bool = false) { requestsBeforeMove = hasMoved ? 1000 : 8 }

    var target: LoopID? { count == requestsBeforeMove && !isPinned ? loop : nil }

    /// - Parameter other: nil unless the whole request goes to another data loop.
    mutating func noteRequest(to other: LoopID?) {
        count = other == loop ? min(count + 1, requestsBeforeMove) : 1
        loop = other
    }

    /// Prevents moves: fetch sessions and produce ordering are per loop.
    mutating func pin() { isPinned = true }
}
