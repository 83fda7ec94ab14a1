import BenchLoad
import ClientRuntime
import Glibc
import Vocabulary

/// The progress line on standard error.
struct BenchProgress {
    private static let erase: String = "\r\u{1B}[K"

    private let isShown: Bool
    private let isTerminal: Bool = isatty(STDERR_FILENO) == 1
    private var last: (time: Instant, counts: BenchTimeline.Counts)?

    init(isShown: Bool?) { self.isShown = isShown ?? isTerminal }

    mutating func update(_ phase: String, _ counts: BenchTimeline.Counts) {
        let time = now()
        guard isShown, last.map({ time.milliseconds(since: $0.time) >= 500 }) ?? true,
            let before = exchange(&last, with: (time, counts)), counts.records >= before.counts.records
        else { return }
        let seconds = Double(time - before.time) / 1e9
        let rate = Int(Double(counts.records - before.counts.records) / seconds)
        let megabytes = fixed(Double(counts.bytes - before.counts.bytes) / seconds / 1e6, 1)
        let line =
            "\(phase): \(counts.records) records, \(rate)/s, \(megabytes) MB/s, \(counts.failed) failed"
        writeAll(STDERR_FILENO, Array((isTerminal ? Self.erase + line : line + "\n").utf8))
    }

    func note(_ line: String) { if isShown { complain(line) } }

    func end() { if isShown, isTerminal { writeAll(STDERR_FILENO, Array(Self.erase.utf8)) } }
}
