/// The durable writes that a broker has timed on one log directory: those of its journal, or without one, its fsyncs.
/// Unlike the kernel's statistics, they exist on every file system, and are exact under LVM and dm-crypt.
package struct CommitTimes: Sendable {
    package private(set) var count: Int64 = 0
    package private(set) var totalMs: Double = 0
    /// Since the device was last sampled.
    var shortestMs: Double?
    private var inFlight: Int = 0

    package init() {}

    mutating func began() { inFlight += 1 }

    mutating func ended(afterMs duration: Double) {
        inFlight -= 1
        count += 1
        totalMs += duration
        shortestMs = min(shortestMs ?? duration, duration)
    }

    /// Infinite if a write has been in flight all that time, and none has ended. Nil without writes.
    package func meanMs(since earlier: CommitTimes) -> Double? {
        if count > earlier.count { return (totalMs - earlier.totalMs) / Double(count - earlier.count) }
        return earlier.inFlight > 0 ? .infinity : nil
    }
}
