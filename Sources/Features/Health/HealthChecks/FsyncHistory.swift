import Partitions
import Vocabulary

/// The recent fsync latency of one log directory.
struct FsyncHistory {
    /// Seconds without an fsync do not count, so that a rarely written disk is judged too.
    private static let secondsMax: Int = 4
    private static let memoryMs: Int64 = 20_000

    private var seconds: [(start: Instant, shortestMs: Int64, longestMs: Int64)] = []
    private var waitingSince: Instant?
    /// For how long fsyncs have been in flight without any completing.
    private(set) var hungMs: Int64 = 0

    /// The shortest fsync of the last seconds. One fast fsync shows that the others were only large.
    var sustainedMs: Int64 { seconds.count < Self.secondsMax ? 0 : seconds.map(\.shortestMs).min() ?? 0 }
    /// The median of each second's shortest fsync. -1 without any.
    var usualMs: Int64 { seconds.isEmpty ? -1 : seconds.map(\.shortestMs).sorted()[seconds.count / 2] }
    var longestMs: Int64 { seconds.map(\.longestMs).reduce(hungMs, max) }

    mutating func add(_ sample: FsyncActivity.Sample, at now: Instant) {
        seconds.removeAll { now.milliseconds(since: $0.start) > Self.memoryMs }
        if let durations = sample.durationsMs {
            waitingSince = nil
            if let last = seconds.last, now.milliseconds(since: last.start) < 1000 {
                seconds[seconds.count - 1] = (
                    last.start, min(last.shortestMs, durations.lowerBound),
                    max(last.longestMs, durations.upperBound)
                )
            } else {
                seconds =
                    seconds.suffix(Self.secondsMax - 1) + [(now, durations.lowerBound, durations.upperBound)]
            }
        }
        waitingSince = sample.inFlight > 0 ? waitingSince ?? now : nil
        hungMs = max(sample.leaderStallMs, now.milliseconds(since: waitingSince ?? now))
    }
}
