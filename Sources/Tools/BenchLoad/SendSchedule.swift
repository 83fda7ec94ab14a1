import Vocabulary

/// When the records of a fixed rate are due. It does not wait for the broker, which avoids coordinated omission.
struct SendSchedule {
    private let start: Instant
    private let intervalNanoseconds: Double
    private let phase: Double

    /// - Parameter phase: the fraction of an interval before the first record.
    init(start: Instant, recordsPerSecond: Double, phase: Double) {
        (self.start, intervalNanoseconds, self.phase) = (start, 1e9 / recordsPerSecond, phase)
    }

    func time(of number: Int) -> Instant {
        // Rounded up, so that `count` includes the record at that time.
        Instant(
            nanoseconds: start.nanoseconds + Int64(min(1e18, (Double(number) + phase) * intervalNanoseconds))
                + 1)
    }

    func count(dueBy time: Instant) -> Int {
        max(0, Int((Double(time - start) / intervalNanoseconds - phase).rounded(.up)))
    }
}
