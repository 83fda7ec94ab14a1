/// How much two brokers' loads may differ. Once moves begin they aim for less, so that small changes start no more.
enum Tolerance: Int64, CaseIterable {
    case start = 8
    case settle = 4

    /// Status reports a difference of this percentage that no move can reduce.
    static let reportedPercent: Int64 = 30

    func isExceeded(_ heavy: Int64, _ light: Int64) -> Bool { heavy - light > heavy / 100 * rawValue }
}
