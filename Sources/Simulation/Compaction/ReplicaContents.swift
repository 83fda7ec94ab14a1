/// What consumers get from one replica, from its log start offset on.
struct ReplicaContents {
    var logStart: Int64 = 0
    var lastStableOffset: Int64
    var highWatermark: Int64
    var logEnd: Int64
    /// The result of `read_uncommitted`.
    var records: [(offset: Int64, record: KeyedRecord)] = []
    /// The offsets in the result of `read_committed`.
    var committed: Set<Int64> = []

    init(logEnd: Int64) {
        self.logEnd = logEnd
        (lastStableOffset, highWatermark) = (logEnd, logEnd)
    }
}
