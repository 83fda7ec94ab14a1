package import Vocabulary

/// Limits the rate of audit lines that strangers can cause. The next line that passes counts those left out.
package struct AuditLimiter: Sendable {
    private static let linesPerSecond: Int = 50
    private static let fieldScalarsMax: Int = 512

    private var windowEnd: Instant = Instant(nanoseconds: .min)
    private var written: Int = 0
    private var suppressed: Int = 0

    package init() {}

    /// - Returns: the line to write, with long values shortened, or nil if there are too many.
    package mutating func admit(_ line: LogLine, at now: Instant) -> LogLine? {
        if windowEnd <= now { (windowEnd, written) = (now.adding(milliseconds: 1000), 0) }
        guard written < Self.linesPerSecond else {
            suppressed += 1
            return nil
        }
        var fields = line.fields.map {
            (key: $0.key, value: String($0.value.unicodeScalars.prefix(Self.fieldScalarsMax)))
        }
        if suppressed > 0 { fields.append(("suppressed", "\(suppressed)")) }
        (written, suppressed) = (written + 1, 0)
        return LogLine(line.level, line.message, fields)
    }
}
