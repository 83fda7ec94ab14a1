import Vocabulary

/// Answers that the leader has ready and may not give yet.
struct HeldAnswers {
    struct Held {
        let asker: Asker
        let outcome: PeerAnswer.Outcome
        /// It may be given once all entries below are applied.
        let index: Offset
    }

    /// Until what they rest on is applied, in the order of their indexes.
    private var untilApplied = Queue<Held>()
    /// Until it is proved that this leader still is one, by the proof's number.
    private var untilProved = [UInt64: Held]()
    private var nextProof: UInt64 = 1

    mutating func holdUntilApplied(_ held: Held) { untilApplied.append(held) }

    mutating func takeApplied(below applied: Offset) -> Held? {
        untilApplied.popFirst { $0.index <= applied }
    }

    /// - Returns: the number of the proof that it waits for.
    mutating func holdUntilProved(_ held: Held) -> UInt64 {
        defer { nextProof += 1 }
        untilProved[nextProof] = held
        return nextProof
    }

    mutating func takeProved(_ proof: UInt64) -> Held? { untilProved.removeValue(forKey: proof) }

    /// Those that this leader will never give.
    mutating func takeAll() -> [Held] {
        defer { (untilApplied, untilProved) = (Queue(), [:]) }
        return untilApplied.elements + untilProved.sorted { $0.key < $1.key }.map(\.value)
    }
}
