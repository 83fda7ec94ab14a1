/// The jumps of a node's clock that nothing has confirmed. They divide its life into periods.
///
/// Invariant: data ages by the clock of the period that stamped it, continued by running time, and never faster than by
/// the present clock. So no jump makes data older, and no jump keeps later data longer.
package struct ClockHistory: Equatable, Sendable {
    private struct Period: Equatable, Sendable {
        /// The first and the last reading of its clock.
        var start: Int64
        var end: Int64
        /// The sum of the later jumps.
        var lagMs: Int64
    }

    /// For a clock that has never jumped.
    package static let steady: ClockHistory = ClockHistory(reading: 0, at: Instant(nanoseconds: 0))

    private static let periodsMax: Int = 256
    /// A timestamp that no period covers may come from a producer whose clock did not jump. One that is further ahead
    /// counts as this far, or a clock that was once decades behind would keep such records for decades.
    private static let leadMaxMs: Int64 = 30 * 86_400_000
    /// By how much the clocks of producers may be behind at the start of a period.
    private static let slackMs: Int64 = 60_000
    private static let magnitudeMax: UInt64 = 1 << 55

    /// The ended periods, with the greatest lag first. They overlap if the clock went back.
    private var periods: [Period] = []
    /// Of the present period.
    private var start: Int64 = .min
    private var reading: Int64
    private var readAt: Instant

    package init(reading: Timestamp, at instant: Instant) {
        self.reading = reading.milliseconds
        readAt = instant
    }

    package var hasJumps: Bool { !periods.isEmpty }

    /// The time against which to measure the age of data with that timestamp.
    /// - Parameter now: `Moment.expiryTime`.
    package func deletionTime(for stamp: Int64, at now: Timestamp) -> Timestamp {
        var time: Int64 = now.milliseconds
        // A period's clock runs on for up to five minutes after its last stored reading, and producers may be ahead.
        let overrunMs: Int64 = 300_000 + Self.slackMs
        // The slowest clock that has reached the timestamp may have written it.
        if let period = periods.first(where: { stamp <= $0.end + overrunMs }) {
            time = min(time, reading - period.lagMs)
        }
        if stamp < start, !periods.contains(where: { $0.start <= stamp && stamp <= $0.end }),
            let period = periods.filter({ $0.end < stamp }).max(by: { $0.end < $1.end })
        {
            time = min(time, reading - period.lagMs + max(0, stamp - period.end - Self.leadMaxMs))
        }
        return Timestamp(milliseconds: time)
    }

    /// Whether the other history has recorded the same jumps.
    package func hasSameJumps(as other: ClockHistory) -> Bool {
        start == other.start && periods == other.periods
    }

    // MARK: - Changes

    /// The same history, after more running time.
    package func continued(to instant: Instant) -> ClockHistory {
        var later: ClockHistory = self
        later.reading += instant.milliseconds(since: readAt)
        later.readAt = instant
        return later
    }

    /// - Parameter trusted: the jumps that count as elapsed time.
    /// - Returns: the size of the jump, if it has begun a period.
    package mutating func follow(_ time: Timestamp, at instant: Instant, trusting trusted: ClosedRange<Int64>)
        -> Int64?
    {
        let elapsedMs: Int64 = instant.milliseconds(since: readAt)
        let jumpMs: Int64 = time.milliseconds - reading - elapsedMs
        let lastReading: Int64 = exchange(&reading, with: time.milliseconds)
        readAt = instant
        if trusted.contains(jumpMs) { return nil }
        periods.append(Period(start: start, end: lastReading, lagMs: 0))
        for index in periods.indices { periods[index].lagMs += jumpMs }
        periods.sort { $0.lagMs > $1.lagMs }
        start = reading - elapsedMs - Self.slackMs
        if periods.count > Self.periodsMax { mergeClosestPeriods() }
        invariant(periods.count <= Self.periodsMax, "too many clock periods")
        return jumpMs
    }

    /// The merged period has the slower clock, so the choice minimizes the added delay relative to the data's age.
    private mutating func mergeClosestPeriods() {
        func cost(_ index: Int) -> Double {
            let (slower, faster) = (periods[index], periods[index + 1])
            let ageMs: Int64 = reading - faster.lagMs - faster.end
            return Double(slower.lagMs - faster.lagMs) / Double(max(1, ageMs))
        }
        guard let index = periods.indices.dropLast().min(by: { cost($0) < cost($1) }) else { return }
        let faster: Period = periods.remove(at: index + 1)
        periods[index].start = min(periods[index].start, faster.start)
        periods[index].end = max(periods[index].end, faster.end)
    }

    // MARK: - Format

    package func encode(to output: inout FieldWriter) {
        output.put(zigzag: reading)
        guard hasJumps else { return }
        output.put(zigzag: start)
        output.put(periods) { output, period in
            for number in [period.start, period.end, period.lagMs] { output.put(zigzag: number) }
        }
    }

    /// The stored reading becomes that of `instant`, because the node did not run in between.
    package init(from input: inout FieldReader, at instant: Instant) throws(FieldError) {
        reading = try input.zigzag64()
        readAt = instant
        if !input.isAtEnd {
            start = try input.zigzag64()
            periods = try input.array { input throws(FieldError) in
                try Period(start: input.zigzag64(), end: input.zigzag64(), lagMs: input.zigzag64())
            }
        }
        let numbers: [Int64] = periods.flatMap { [start, $0.end, $0.lagMs] } + [reading]
        guard periods.count <= Self.periodsMax, numbers.allSatisfy({ $0.magnitude < Self.magnitudeMax })
        else { throw input.malformed("a time is out of range") }
    }
}
