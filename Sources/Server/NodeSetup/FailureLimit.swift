import Vocabulary

/// Limits the wrong tokens of each address, in fixed windows of time.
struct FailureLimit {
    static let windowMs: Int64 = 10_000
    private static let failuresMax: Int = 5
    /// Further addresses share one count.
    private static let addressesMax: Int = 4096

    private var counts: [String: Int] = [:]
    private var windowEnd: Instant = Instant(nanoseconds: .min)

    mutating func allows(_ address: String, at now: Instant) -> Bool {
        if now >= windowEnd { (counts, windowEnd) = ([:], now.adding(milliseconds: Self.windowMs)) }
        return counts[key(of: address)] ?? 0 < Self.failuresMax
    }

    mutating func add(_ address: String) { counts[key(of: address), default: 0] += 1 }

    private func key(of address: String) -> String {
        counts[address] != nil || counts.count < Self.addressesMax ? address : ""
    }
}
