import Vocabulary

/// Decides when free heap memory goes back to the system. A change to many partitions needs large temporary
/// buffers, and the allocator would keep their pages.
struct HeapTrimmer {
    /// Smaller clusters have too little to gain.
    static let partitionsMin: Int = 2000
    /// Outlasts the checkpoint that follows a change.
    static let quietMs: Int64 = 8000

    private var version: UInt64 = 0
    private var closedLogsMin: Int = 0
    private var usedBytesMax: Int = 0
    private var due: Instant?
    private var wasLarge: Bool = false

    /// True once, when the topology has stopped changing, many logs have closed, or much state has expired.
    mutating func isDue(
        topologyVersion: UInt64, partitions: Int, closedLogs: Int = 0, usedBytes: Int = 0, at now: Instant
    )
        -> Bool
    {
        if topologyVersion != version {
            version = topologyVersion
            wasLarge = wasLarge || partitions >= Self.partitionsMin
            if wasLarge { due = now.adding(milliseconds: Self.quietMs) }
        }
        if closedLogs >= closedLogsMin + Self.partitionsMin {
            (due, closedLogsMin) = (now.adding(milliseconds: Self.quietMs), closedLogs)
        }
        closedLogsMin = min(closedLogsMin, closedLogs)
        if usedBytes < usedBytesMax - max(16 << 20, usedBytes / 4) {
            (due, usedBytesMax) = (now.adding(milliseconds: Self.quietMs), 0)
        }
        usedBytesMax = max(usedBytesMax, usedBytes)
        guard let due, now >= due else { return false }
        (self.due, wasLarge) = (nil, partitions >= Self.partitionsMin)
        return true
    }
}
