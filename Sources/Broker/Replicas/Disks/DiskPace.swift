/// Whether a disk keeps up, by how long its syncs take, second by second.
struct DiskPace {
    private(set) var isSlow = false
    /// Seconds in a row that say otherwise than `isSlow`.
    private var doubts = 0

    private static let secondsToSlow = 5
    /// It is not to lead one moment and not the next.
    private static let secondsToWell = 30

    /// To be called once a second.
    /// - Parameter syncNanoseconds: of a sync, on average; nil: there was none, so that nobody waits for it.
    mutating func note(_ syncNanoseconds: Int64?, limitMs: Int64) {
        let isLate = limitMs > 0 && (syncNanoseconds ?? 0) / 1_000_000 >= limitMs
        doubts = isLate == isSlow ? 0 : doubts + 1
        if doubts >= (isSlow ? Self.secondsToWell : Self.secondsToSlow) {
            isSlow.toggle()
            doubts = 0
        }
    }
}
