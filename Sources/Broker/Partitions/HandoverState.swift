/// How far one replica is with a planned leader change. It starts over with each leader epoch.
///
///     idle --> running --> ended --(next epoch)--> idle, or starting --> idle
///
/// While a handover runs, the replica keeps its role although the controller has named another leader. The leader takes
/// no writes, and the followers copy the rest of its log.
///
/// The new leader is `starting`, and takes no writes, until its followers have fetched from it. A follower that has
/// missed its epoch would otherwise take over next without having copied from it.
///
/// A leader is `stopped`, and rejects writes, if its broker shuts down although the controller has named no successor.
struct HandoverState: Sendable {
    enum Phase { case idle, running, ended, starting, stopped }

    var phase: Phase = .idle
    private var wasServed: Bool = false
    /// The leader has given up its role, so this follower can get no more records from it.
    private(set) var isReleased: Bool = false

    mutating func beginEpoch(asLeader: Bool) {
        (phase, wasServed, isReleased) = (phase == .ended && asLeader ? .starting : .idle, false, false)
    }

    mutating func leaderServed() { (wasServed, isReleased) = (true, false) }

    /// An earlier refusal comes from a leader that has not taken its role yet.
    mutating func leaderRefused() { isReleased = wasServed || phase == .running }
}
