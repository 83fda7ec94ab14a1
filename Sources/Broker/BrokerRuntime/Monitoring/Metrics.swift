package import Partitions
package import Synchronization
package import Vocabulary

/// What a data loop counts, in plain integers. Published a few times a second as a copy, so counting costs no lock.
@usableFromInline
package struct LoopCounters: Sendable {
    @usableFromInline package var connectionsOpened: UInt64 = 0
    @usableFromInline package var connectionsClosed: UInt64 = 0
    @usableFromInline package var connectionsMoved: UInt64 = 0
    /// Closed by us: broken frames, limits.
    package var connectionsRefused: UInt64 = 0
    /// SASL exchanges, including re-authentications.
    package var authentications: UInt64 = 0
    package var authenticationFailures: UInt64 = 0
    /// Record batch bytes taken from producers.
    package var produceBytes: UInt64 = 0
    package var produceRecords: UInt64 = 0
    /// Record batch bytes handed to consumers.
    package var fetchBytes: UInt64 = 0
    /// Record batch bytes taken from partitions' leaders.
    @usableFromInline package var copiedBytes: UInt64 = 0
    /// The part of `fetchBytes` that replication streams have sent.
    @usableFromInline package var streamedBytes: UInt64 = 0
    /// Offsets below the high watermark that followers on this broker truncated.
    @usableFromInline package var committedRecordsTruncated: UInt64 = 0
    /// Offsets above it that they truncated after an unclean election. A follower's high watermark lags, most of all after a crash.
    @usableFromInline package var possiblyCommittedRecordsTruncated: UInt64 = 0
    /// Truncations that followers on this broker refused because they would remove committed records.
    @usableFromInline package var truncationsRefused: UInt64 = 0
    @usableFromInline package var replicasRecopied: UInt64 = 0
    /// Partitions looked at for fetches: idle ones should not add to it.
    package var fetchLooks: UInt64 = 0
    /// Partitions refused; a request may have several.
    package var produceErrors: UInt64 = 0
    package var fetchErrors: UInt64 = 0
    /// Requests, or parts of them, that other brokers were asked in a client's place, and those that they have not answered.
    package var forwardedRequests: UInt64 = 0
    package var forwardingErrors: UInt64 = 0
    /// By `index(ofAPI:)`.
    package var requests: [RequestCounter] = Array(repeating: RequestCounter(), count: 105)

    package struct RequestCounter: Sendable {
        package var count: UInt64 = 0
        /// From the frame's arrival until its answer was handed to the socket; waiting included.
        package var nanoseconds: UInt64 = 0
        package var buckets = InlineHistogram()
        /// How often each error code was sent. A response has one for each partition or group that failed.
        package var errors: [ErrorCode: UInt64] = [:]
    }

    package init() {}

    /// How often anything was counted that a scrape should not miss.
    @inlinable package var changes: UInt64 {
        requestCount &+ copiedBytes &+ streamedBytes &+ committedRecordsTruncated &+ possiblyCommittedRecordsTruncated &+ truncationsRefused &+ replicasRecopied
            &+ connectionsOpened &+ connectionsClosed &+ connectionsMoved
    }
    @usableFromInline var requestCount: UInt64 = 0

    /// Numbers the API keys without a large gap. Needletail's own start at 9000, far above Kafka's.
    package static func index(ofAPI key: Int16) -> Int { key >= 9000 ? Int(key) - 9000 + 96 : key < 96 ? Int(key) : -1 }

    package mutating func add(_ errors: ErrorCounts, of apiKey: Int16) {
        let index = Self.index(ofAPI: apiKey)
        guard requests.indices.contains(index) else { return }
        for (code, count) in errors.entries { requests[index].errors[code, default: 0] += UInt64(count) }
    }

    package mutating func request(_ apiKey: Int16, nanoseconds: Int64) {
        requestCount &+= 1
        let index = Self.index(ofAPI: apiKey)
        guard requests.indices.contains(index) else { return }
        requests[index].count += 1
        requests[index].nanoseconds += UInt64(max(0, nanoseconds))
        requests[index].buckets.record(nanoseconds: nanoseconds)
    }
}

/// Counts by powers of four from 16 µs to 16 s; enough for a dashboard, small enough for each API and loop.
package struct InlineHistogram: Sendable {
    /// Upper bounds in nanoseconds; the last bucket is for all above.
    package static let bounds: [Int64] = (0..<11).map { 16_000 << (2 * $0) }
    package private(set) var counts:
        (UInt64, UInt64, UInt64, UInt64, UInt64, UInt64, UInt64, UInt64, UInt64, UInt64, UInt64, UInt64) =
            (0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0)

    package mutating func record(nanoseconds: Int64) {
        let scaled = UInt64(max(1, nanoseconds)) / 16_000
        let bucket = scaled == 0 ? 0 : min(11, (UInt64.bitWidth - scaled.leadingZeroBitCount + 1) / 2)
        withUnsafeMutableBytes(of: &counts) { $0.assumingMemoryBound(to: UInt64.self)[bucket] += 1 }
    }

    package var values: [UInt64] { withUnsafeBytes(of: counts) { Array($0.assumingMemoryBound(to: UInt64.self)) } }
}

/// How the cluster is, as the committed metadata say.
package struct ClusterHealth: Sendable {
    package var leaderless = 0
    /// With replicas that are not in sync.
    package var underReplicated = 0
    /// With fewer replicas in sync than `min.insync.replicas`: they take no records with acks=all.
    package var underMinISR = 0
    package var moving = 0
    package var activeBrokers = 0
    package var fencedBrokers = 0
    package var isController = false
    /// Without one nothing of the cluster can change: no topic, and no leader in the place of a lost one.
    package var hasController = false
    package init() {}
}

/// Changes of partitions since this broker started, of the whole cluster.
package struct PartitionChanges: Sendable {
    package var elections = 0
    package var uncleanElections = 0
    package var isrShrinks = 0
    package var isrExpands = 0
    package init() {}
}

/// What the control loop measures. Durations in nanoseconds.
package struct ControlCounters: Sendable {
    package var topics = 0
    package var partitions = 0
    package var offlinePartitions = 0
    package var logBytes: Int64 = 0
    package var segments = 0
    package var metadataOffset: Int64 = 0
    /// Logs that the upkeep has visited: idle ones should not add to it.
    package var logVisits: UInt64 = 0
    package var tailBytes = 0
    package var closedLogs = 0
    package var health = ClusterHealth()
    package var changes = PartitionChanges()
    /// The most records that a follower lacks of a partition which this broker leads.
    package var replicaLagMax: Int64 = 0
    /// Partitions whose expired tombstones or markers wait for a replica.
    package var compactionBlocked = 0
    /// For how long an open transaction has held back who reads committed records from a partition led here.
    package var longestTransactionMs: Int64 = 0
    /// Damaged batches that were put back from other replicas, and those that no other had.
    package var batchesMended = 0
    package var batchesLost = 0
    package init() {}
}

/// What the sync pool measures.
package struct SyncCounters: Sendable {
    package var rounds: UInt64 = 0
    package var targets: UInt64 = 0
    package var failures: UInt64 = 0
    package var nanoseconds: UInt64 = 0
    package init() {}
}

/// The broker's numbers, gathered from its loops; read by the host's HTTP.
package final class Metrics: Sendable {
    private let loops = Mutex<[Int: LoopCounters]>([:])
    private let controlCounters = Mutex(ControlCounters())
    private let syncCounters = Mutex(SyncCounters())
    private let quorumGauges = Mutex(QuorumGauges())

    package let topicTraffic = TopicTraffic()
    package let clientTraffic = ClientTraffic()
    package let topicClients = TopicClients()
    package let history = TrafficHistory()
    package let backlogs: BacklogHistory = BacklogHistory()
    /// How long the latest records that bypassed the journal waited for their fsync.
    package let fileSyncWaitNanoseconds: Atomic<Int64> = Atomic(0)
    
    package init() {}

    package func publish(_ counters: LoopCounters, of loop: LoopID) { loops.withLock { $0[loop.index] = counters } }
    package func publish(_ counters: ControlCounters) { controlCounters.withLock { $0 = counters } }
    package func publish(_ gauges: QuorumGauges) { quorumGauges.withLock { $0 = gauges } }
    package func update(_ body: (inout SyncCounters) -> Void) { syncCounters.withLock { body(&$0) } }

    package var byLoop: [(loop: Int, counters: LoopCounters)] {
        loops.withLock { all in all.keys.sorted().map { ($0, all[$0]!) } }
    }
    package var control: ControlCounters { controlCounters.withLock { $0 } }
    package var quorum: QuorumGauges { quorumGauges.withLock { $0 } }
    package var sync: SyncCounters { syncCounters.withLock { $0 } }
}
