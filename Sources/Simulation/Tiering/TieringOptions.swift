import Vocabulary

/// The topics and phases of a `TieringScenario`.
struct TieringOptions: Sendable {
    enum Topic: String, CaseIterable, Sendable {
        case kept, compacted
        /// Has a retention, and DeleteRecords.
        case expiring
        /// Has two replicas, and unclean elections.
        case unclean

        var name: String { "tiered.\(rawValue)" }
        var partitions: Int32 { self == .kept ? 2 : 1 }
    }

    enum Restore: String, CaseIterable, Sendable { case none, disaster, drill }

    var isEnabled: Bool = false
    var topics: [Topic] = [.kept]
    var restore: Restore = .none
    var restoredBrokers: Int = 1
    var hasLastingOutage: Bool = false
    var transactionalProducers: Int = 2
    var pauseMs: Int = 50
    private(set) var adminPauseMs: Int = 1000
    private(set) var retentionMs: Int64 = 3000
    private var segmentMs: Int64 = 300

    static func drawn(from chance: inout SeededGenerator) -> TieringOptions {
        func pick<Value>(_ values: Value...) -> Value { values.randomElement(using: &chance)! }
        var options = TieringOptions()
        options.topics = [.kept, .compacted, .expiring] + pick([], [], [.unclean])
        (options.restore, options.restoredBrokers) = (
            pick(.none, .disaster, .disaster, .drill), pick(1, 2, 3, 4)
        )
        (options.hasLastingOutage, options.transactionalProducers) = (pick(true, false, false), pick(1, 2, 3))
        (options.pauseMs, options.adminPauseMs) = (pick(40, 100), pick(300, 1500))
        (options.retentionMs, options.segmentMs) = (pick(2000, 6000, 600_000), pick(200, 500, 2000))
        return options
    }

    var brokerProperties: [String: String] {
        guard isEnabled else { return [:] }
        return [
            "offsets.topic.num.partitions": "1",
            "transaction.state.log.num.partitions": "2",
            "transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
            "log.roll.ms": "2000",
            "log.cleaner.min.cleanable.ratio": "0.1",
            "log.cleaner.backoff.ms": "500",
        ]
    }

    func configs(of topic: Topic) -> KeyValuePairs<String, String> {
        [
            "cleanup.policy": topic == .compacted ? "compact" : "delete",
            "retention.ms": topic == .expiring ? "\(retentionMs)" : "-1",
            "segment.ms": "\(segmentMs)",
            "delete.retention.ms": "1000",
            "file.delete.delay.ms": "1000",
        ]
    }
}

extension SimulationOptions {
    /// Replaces the run's other clients, and drops the faults that the scenario's model does not allow for.
    mutating func enableTiering() {
        if tiering.isEnabled { return }
        (tiering.isEnabled, store.isEnabled, isSecured) = (true, true, false)
        (brokers, voters, faultyMs) = (min(brokers, 4), 3, min(faultyMs, 8000))
        // Distant followers pipeline their fetches, which makes a run several times slower.
        if network.latencyMicroseconds.upperBound > 500 { network.latencyMicroseconds = 100...500 }
        workload = WorkloadOptions()
        workload.clients = 0
        faults.kinds.removeAll { [.skewClock, .membership].contains($0) }
        faults.operations.faults.removeAll { ![.reformat, .newDisk, .olderBackup].contains($0) }
    }
}
