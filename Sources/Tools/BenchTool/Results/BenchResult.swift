import BenchLoad

/// The figures of one run, of one generator or merged from several.
struct BenchResult {
    let kind: String
    let latencyKind: String
    var share: GeneratorShare
    var label: String?
    var options: Described = []
    var startedAtMs: Int64 = 0
    var seconds: Double = 0
    /// The part of `seconds` after the end of the schedule, if the generator woke up late.
    var overrunSeconds: Double = 0
    var isInterrupted: Bool = false
    /// False where records were only sent.
    var isAcknowledged: Bool = true
    var targetRate: Double?
    /// How many records the producers may hold back at that rate, to fill their batches.
    var lingeringRecords: Int = 0

    // As counted when measuring ended.
    var counts: BenchTimeline.Counts = .zero
    var batchBytes: Int = 0
    var requests: Int = 0
    var commits: Int = 0
    var rebalances: Int = 0
    var warmupRecords: Int = 0
    var backlog: BacklogPlan.Outcome?

    // These include the records that finished afterwards.
    var recordsInAll: Int = 0
    var acknowledgedInAll: Int = 0
    var throttledRequests: Int = 0
    var errors: [String: Int] = [:]
    /// In the order of `BenchMeter.Latency`.
    var latencies: [LatencyHistogram] = []
    var samples: [BenchTimeline.Sample] = []
    /// Nil without producers.
    var books: RecordBooks?

    var broker: ProcessSample?
    var own: ProcessSample?
    var busyFraction: Double = 0
    /// The warning that the load generator limited the run.
    var bottleneck: String?
    var capacity: CapacitySearch.Outcome?

    var mainLatency: BenchMeter.Latency { books?.subscriptionCount == 0 ? .acknowledgement : .consumption }
    var latency: LatencyHistogram { latencies[mainLatency.rawValue] }
    var recordsPerSecond: Double { Double(counts.records) / seconds }
    var failedRecords: Int { counts.failed + (books?.missingCount ?? 0) }
    var allErrors: [(key: String, value: Int)] {
        errors.merging(books?.errors ?? [:], uniquingKeysWith: +).sorted { $0.key < $1.key }
    }
    var hasFailed: Bool { failedRecords > 0 || !allErrors.isEmpty }

    /// Says which side fell more than 5% behind the target rate.
    var shortfall: String? {
        guard let targetRate, let books else { return nil }
        // Some records linger or are in flight at the end of any run.
        let pending = 0.1 * targetRate + Double(lingeringRecords)
        let scheduled = targetRate * (seconds - overrunSeconds)
        let expected = scheduled - max(0.05 * scheduled, pending) - 10
        var sides: [(name: String, count: Int)] = [("producers", counts.acknowledged)]
        if books.deliveries != nil, backlog == nil {
            sides.append(("consumers", counts.consumed / books.subscriptionCount))
        }
        return sides.first { Double($0.count) < expected }.map {
            "the \($0.name) reached \(fixed(Double($0.count) / seconds, 0)) of the \(fixed(targetRate, 0)) records/s asked for"
        }
    }

    var warnings: [String] {
        let moves =
            rebalances > 0
            ? "consumers' assignments changed \(rebalances) times while measuring, which delays records" : nil
        let unmeasured =
            recordsInAll == 0 && warmupRecords > 0 && !hasFailed && !isInterrupted
            ? "all records finished during the warm-up, so nothing was measured; lower --warmup" : nil
        let throttled =
            throttledRequests > 0
            ? "the brokers throttled \(throttledRequests) produce requests, because of a quota or a full disk"
            : nil
        return [bottleneck, shortfall, throttled, moves, unmeasured, capacity?.warning].compactMap { $0 }
            + (books?.warnings ?? [])
    }
}
