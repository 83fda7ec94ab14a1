/// Decides, for one period, which partitions of a log directory write through the journal.
///
/// A journaled byte costs bandwidth twice, and almost no operations. An fsync of a segment costs it once, but also two
/// operations and twice the latency. So partitions leave the journal, the busiest first, only while bandwidth is short,
/// and return as soon as there is enough. `RoundPace` keeps their fsyncs within the limit on operations.
package struct WritePlan: Equatable, Sendable {
    package static let periodMs: Int64 = 100
    /// An fsync takes as much CPU time as journaling this.
    package static let cpuBytes: Int = 192 << 10
    /// A segment's tail holds twice this.
    private static let backlogBytesMax: Int = 1 << 20
    /// The data, and the partial block before it, which the file system writes separately.
    static let operationsPerFsync: Double = 2

    /// With a larger backlog, a partition leaves the journal whatever the load.
    var largeBytes: Int = WritePlan.cpuBytes
    /// It may return once less than this arrives during an fsync.
    var returnBytes: Int = WritePlan.cpuBytes / 3
    /// With a smaller backlog, it stays in the journal.
    var smallBytes: Int = 0
    /// Bytes per period that may return to the journal, or, if negative, that must leave it.
    var shiftBytes: Int = .max

    /// - Parameter smallBytesMin: the lowest `smallBytes`, however cheap operations seem.
    init(_ device: DeviceEstimate, hasRounds: Bool, smallBytesMin: Int) {
        let fsyncBytes = Int(
            min(Self.operationsPerFsync * device.operationBytes, Double(Self.backlogBytesMax)))
        largeBytes = max(Self.cpuBytes, fsyncBytes)
        // A queue for operations makes every backlog large, and more fsyncs would lengthen it.
        if device.isSlow, hasRounds || device.isShortOfOperations { largeBytes = Self.backlogBytesMax }
        // Rounds, or the fsyncs' own queue, make each of them large.
        returnBytes = device.isQueueing || hasRounds ? largeBytes : largeBytes / 3
        guard device.knowsLimits else {
            // A backlog is spread over several journal writes, which cost a fast device with spare bandwidth next to nothing.
            if !device.isSlow { largeBytes = max(largeBytes, 2 * Self.cpuBytes) }
            return
        }
        smallBytes = max(smallBytesMin, fsyncBytes / 3)
        let usable: Double = device.usableShare * device.limits.bytes
        // A short lull is followed by the producers' backlog, so it leaves nothing spare.
        let spare: Double =
            device.isShortOfBandwidth ? usable - device.rates.bytes : max(0, usable - device.peakBytes)
        shiftBytes = Int(spare * Double(Self.periodMs) / 1000)
    }
}
