/// How far one replica is with the planned end of its leader epoch. It starts over with each epoch.
///
///     idle --> running --> ended
///
/// While a handover runs, the replica keeps its role although the controller has named another leader. The leader takes
/// no writes, and the followers copy the rest of its log.
struct HandoverState: Sendable {
    enum Phase { case idle, running, ended }

    var phase: Phase = .idle
    private var wasServed: Bool = false
    /// The leader has given up its role, so this follower can get no more records from it.
    private(set) var isReleased: Bool = false

    mutating func leaderServed() { (wasServed, isReleased) = (true, false) }

    /// An earlier refusal comes from a leader that has not taken its role yet.
    mutating func leaderRefused() { isReleased = wasServed || phase == .running }
}
