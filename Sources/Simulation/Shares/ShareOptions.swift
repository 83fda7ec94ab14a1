import Vocabulary

/// The share groups of a run, their topics, and what their clients do.
package struct ShareOptions: Sendable {
    /// A run has one topic for each of its kinds.
    package enum Topic: String, CaseIterable, Sendable {
        case ordinary, compacted
        /// Has a short retention, and DeleteRecords.
        case expiring

        var name: String { "tasks.\(rawValue)" }
    }

    /// What `QueueOperator` does to a group.
    package enum Operation: String, CaseIterable, Sendable {
        case reset, deleteOffsets, deleteGroup, settings
    }

    static let deadLetterTopic = "tasks.dead"
    /// Has two partitions. Only a change of settings selects it.
    static let otherDeadLetterTopic = "tasks.failed"

    package var isEnabled = false
    package var topics = Topic.allCases
    package var groupCount = 2
    /// Of each group.
    package var members = 2
    package var transactionalProducers = 2
    /// The average pauses between two requests of a client.
    package var producerPauseMs = 100
    package var consumerPauseMs = 30
    package var adminPauseMs = 500
    package var lockMs: Int64 = 1000
    /// Each topic starts with the lower count, and may grow to the upper one.
    package var partitions: ClosedRange<Int64> = 1...1
    package var operations: [Operation] = []
    /// The average pause between two operations.
    package var operatorPauseMs = 800
    var replicas = 2...3
    /// The dead-letter topic is missing for so long after the groups start.
    private(set) var deadLetterDelayMs: Int64 = 0
    private var retentionMs = 1500
    private var writeTimeoutMs = 1000
    /// The groups take these in turn.
    private var rules = [
        ShareRules(deliveryLimit: 3, backoffMs: 100, readsCommitted: true, deadLetters: .withContents),
        ShareRules(deliveryLimit: 2, backoffMs: 0, readsCommitted: false, deadLetters: .dropped),
    ]

    package init() {}

    static func drawn(from chance: inout SeededGenerator) -> ShareOptions {
        func pick<Value>(_ values: Value...) -> Value { values.randomElement(using: &chance)! }
        var options = ShareOptions()
        (options.groupCount, options.members) = pick((1, 3), (1, 4), (2, 2))
        options.producerPauseMs = pick(80, 200)
        options.consumerPauseMs = pick(30, 80)
        options.adminPauseMs = pick(300, 1500)
        options.lockMs = pick(1000, 2000, 6000)
        options.deadLetterDelayMs = pick(0, 0, 4000)
        options.retentionMs = pick(1000, 4000)
        options.writeTimeoutMs = pick(300, 2000, 5000)
        options.rules = [true, false].map { isFirst in
            ShareRules(
                deliveryLimit: pick(2, 3, 5), backoffMs: pick(0, 50, 400),
                readsCommitted: isFirst || pick(true, false, false),
                deadLetters: pick(.withContents, .withoutContents, isFirst ? .withContents : .dropped))
        }
        return options
    }

    var groups: [(name: String, rules: ShareRules)] {
        (0..<groupCount).map { index in
            var own = rules[index % rules.count]
            own.lockMs = lockMs
            return ("queue-\(index)", own)
        }
    }

    var deadLetterTopics: [(name: String, partitions: Int32)] {
        guard operations.contains(.settings) else { return [(Self.deadLetterTopic, 1)] }
        return [(Self.deadLetterTopic, 1), (Self.otherDeadLetterTopic, 2)]
    }

    var brokerProperties: [String: String] {
        guard isEnabled else { return [:] }
        return [
            "group.share.min.record.lock.duration.ms": "1000",
            "group.share.partition.max.record.locks": "100",
            "group.share.min.heartbeat.interval.ms": "1000",
            "group.share.heartbeat.interval.ms": "1000",
            "group.share.min.session.timeout.ms": "4000",
            "group.share.session.timeout.ms": "4000",
            "share.coordinator.write.timeout.ms": "\(writeTimeoutMs)",
            "share.coordinator.state.topic.num.partitions": "1",
            "offsets.topic.num.partitions": "1",
            "transaction.state.log.num.partitions": "2",
            "transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
            // Share coordinators load what compaction has left.
            "log.roll.ms": "1000",
            "log.cleaner.min.cleanable.ratio": "0.01",
            "log.cleaner.backoff.ms": "300",
            "log.retention.check.interval.ms": "300",
        ]
    }

    func configs(of topic: Topic) -> KeyValuePairs<String, String> {
        [
            "cleanup.policy": topic == .compacted ? "compact" : "delete",
            "retention.ms": topic == .expiring ? "\(retentionMs)" : "-1",
            "segment.ms": topic == .ordinary ? "5000" : "300",
            "file.delete.delay.ms": "1000",
            "message.timestamp.after.max.ms": "\(Int64.max)",
        ]
    }

    var deadLetterConfigs: KeyValuePairs<String, String> {
        [
            "errors.deadletterqueue.group.enable": "true",
            "segment.ms": "5000",
            "message.timestamp.after.max.ms": "\(Int64.max)",
        ]
    }
}

extension SimulationOptions {
    package mutating func enableShares() {
        workload.shares.isEnabled = true
        // Fewer znode requests pay for the additional work.
        (workload.clients, workload.pauseMs) = (min(workload.clients, 2), max(workload.pauseMs, 100))
    }

    /// Share and streams groups need the latest metadata.version, and `lateWitness` needs idle coordinators.
    mutating func dropFaultsThatExcludeShares() {
        guard workload.shares.isEnabled || workload.kafka.isStreams else { return }
        startsAtInitialVersion = false
        faults.operations.faults.removeAll { $0 == .upgrade || $0 == .lateWitness }
    }

    /// Operator faults depend on the replication factor.
    mutating func fitShareReplicas() {
        if faults.operations.faults.isEmpty { return }
        workload.shares.replicas = workload.kafka.replicas...workload.kafka.replicas
    }
}
