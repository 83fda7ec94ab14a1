import ClientRuntime
import Glibc
import Vocabulary

/// A time as people write it: `time:2026-01-01T12:00` (UTC), `time:1767225600000` (ms since 1970), `ago:90m`.
struct PastTime {
    let milliseconds: Int64

    init?(argument: String) {
        if argument.hasPrefix("time:") {
            let text = String(argument.dropFirst(5))
            guard let time = Int64(text) ?? Self.milliseconds(of: text), time >= 0 else { return nil }
            milliseconds = time
        } else if argument.hasPrefix("ago:"), let span = TimeSpan(argument: String(argument.dropFirst(4))) {
            milliseconds = max(0, wallClock().milliseconds - span.milliseconds)
        } else {
            return nil
        }
    }

    /// `2026-01-01`, `2026-01-01T12:00`, `2026-01-01T12:00:30`; UTC.
    private static func milliseconds(of text: String) -> Int64? {
        let parts = text.split { !$0.isNumber }.compactMap { Int32($0) }
        guard [3, 5, 6].contains(parts.count), text.allSatisfy({ $0.isNumber || "-T:Z".contains($0) }), parts[0] >= 1970, 1...12 ~= parts[1], 1...31 ~= parts[2] else { return nil }
        var time = tm()
        (time.tm_year, time.tm_mon, time.tm_mday) = (parts[0] - 1900, parts[1] - 1, parts[2])
        if parts.count > 3 { (time.tm_hour, time.tm_min, time.tm_sec) = (parts[3], parts[4], parts.count > 5 ? parts[5] : 0) }
        return Int64(timegm(&time)) * 1000
    }
}
