import BrokerRuntime
import Vocabulary

/// Lets each distinct warning about a closed connection through once a minute. An incompatible client reconnects
/// many times a second.
struct RejectionLimiter {
    private static let keysMax: Int = 50
    private static let resetMs: Int64 = 60_000

    private var lines: [[String]: RepeatedLine] = [:]
    private var overflow: RepeatedLine = RepeatedLine()
    private var resetAt: Instant?

    /// - Returns: the number of connections that the line stands for, or nil if it must not be logged.
    mutating func admit(_ key: [String], at now: Instant) -> Int? {
        if let due = resetAt, due <= now { (lines, resetAt) = ([:], nil) }
        if lines[key] != nil || lines.count < Self.keysMax {
            return lines[key, default: RepeatedLine()].occurred(at: now)
        }
        resetAt = resetAt ?? now.adding(milliseconds: Self.resetMs)
        return overflow.occurred(at: now)
    }
}
