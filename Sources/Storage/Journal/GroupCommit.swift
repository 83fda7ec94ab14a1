/// Decides from measured write times how many bytes are worth a journal write while another is in flight.
///
/// A device that flushes in parallel completes such a write as fast as any other, so waiting would only add latency.
/// On one that serializes them, the write queues anyway, and its flush delays everything after it.
struct GroupCommit {
    /// Above the upper bound, gathering leaves the disk idle for longer than a flush takes.
    static let thresholdRange: ClosedRange<Int> = 12 << 10...64 << 10

    private(set) var thresholdBytes: Int = GroupCommit.thresholdRange.lowerBound
    /// The moving average of the writes that began on an idle journal.
    private var soloNanoseconds: Int64?

    var isSlow: Bool { soloNanoseconds ?? 0 > Int64(DeviceEstimate.slowMs * 1e6) }

    /// A slow device allows few operations, and would have four small writes use them all.
    func thresholdBytes(besides writes: Int) -> Int { isSlow ? writes * thresholdBytes : thresholdBytes }

    /// - Parameter overlapped: the write began while another was in flight.
    mutating func writeEnded(after nanoseconds: Int64, overlapped: Bool) {
        guard overlapped else {
            // A rare stall must not distort the average.
            soloNanoseconds =
                soloNanoseconds.map { $0 + (min(nanoseconds, 4 * $0 + 1000) - $0) / 8 } ?? nanoseconds
            // Overlapping is tried again in time, because the device or the load may have changed.
            return setThreshold(thresholdBytes - thresholdBytes / 256)
        }
        guard let soloNanoseconds else { return }
        let wasQueued = nanoseconds > soloNanoseconds + soloNanoseconds / 4
        setThreshold(wasQueued ? thresholdBytes + thresholdBytes / 4 : thresholdBytes - thresholdBytes / 8)
    }

    private mutating func setThreshold(_ bytes: Int) {
        thresholdBytes = min(max(bytes, Self.thresholdRange.lowerBound), Self.thresholdRange.upperBound)
    }
}
