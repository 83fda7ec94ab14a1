import BenchLoad
import ClientRuntime
import JSONValues
import Vocabulary

/// Pauses the consumers until a backlog has built up, and then lets them catch up while the producers continue.
struct BacklogPlan {
    struct Outcome {
        let records: Int
        let buildSeconds: Double
        /// Nil if the consumers did not catch up.
        let drainSeconds: Double?

        var json: JSON {
            [
                "records": .of(records), "buildSeconds": .number(buildSeconds),
                "drainSeconds": .of(drainSeconds),
            ]
        }
    }

    /// So many may be in flight to consumers that have caught up.
    private static let remainderMin: Int = 1000
    private static let catchUpMs: Int64 = 30_000

    /// Summed over the subscriptions.
    let records: Int
    let drainRatio: Double

    /// - Parameter wait: runs the load until a condition holds, and returns false if it has to end early.
    func run(on loop: BenchLoop, wait: (_ phase: String, _ condition: () -> Bool) throws -> Bool) throws
        -> Outcome
    {
        func setPaused(_ isPaused: Bool) {
            for case let member as GroupLoad in loop.readers { member.setPaused(isPaused) }
            loop.wake()
        }
        var size: Int { loop.meter.counts.backlog }
        let start = now()
        setPaused(true)
        let isBuilt = try wait("building the backlog") { size >= records }
        setPaused(false)
        let (peak, builtAt) = (size, now())
        let remainder = max(min(Self.remainderMin, records / 2), Int(Double(records) * (1 - drainRatio)))
        // Consumers that are no faster than the producers would never finish.
        let patienceMs = max(Self.catchUpMs, builtAt.milliseconds(since: start))
        var lowest = (size: peak, time: builtAt)
        func isOver() -> Bool {
            if size < lowest.size - peak / 100 { lowest = (size, now()) }
            return size <= remainder || now().milliseconds(since: lowest.time) > patienceMs
        }
        let isDrained = try isBuilt && wait("draining the backlog", isOver) && size <= remainder
        return Outcome(
            records: peak, buildSeconds: Double(builtAt - start) / 1e9,
            drainSeconds: isDrained ? Double(now() - builtAt) / 1e9 : nil)
    }
}
