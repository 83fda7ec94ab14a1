import Vocabulary

/// The topics of the ledger, and what their clients do.
package struct TopicOptions: Sendable {
    /// The topics of `--set shares=true`.
    enum TaskTopic: String, CaseIterable, Sendable { case ordinary, compacted, expiring }
    /// The topics of `--set tiering=true`.
    enum TieredTopic: String, CaseIterable, Sendable { case kept, compacted, expiring, unclean }

    /// `SimulationOptions.fitTopics` adds those of the presets.
    package internal(set) var specs: [TopicSpec] = []
    package var transactionalProducers: Int = 2
    /// The average pause between two requests of a producer.
    package var pauseMs: Int = 70
    /// The average pause between two actions of the operator.
    package var operatorPauseMs: Int = 500
    package var actions: [OperatorAction] = [.reassign, .moveLog, .elect, .trim, .grow]
    /// `log.cleaner.replica.absence.max.ms`
    var absenceMaxMs: Int64 = 86_400_000
    var replicas: ClosedRange<Int> = 2...3
    var hasClockSkew: Bool = false
    /// Clients also write with acks=1, repeat old EndTxn requests, and ask for the latest offset.
    var variesRequests: Bool = false
    /// The topics begin with `write.caching`, which `alterConfig` switches. Only one broker can lose its page cache.
    var cachesWrites: Bool = false

    // The presets.
    package var keyedPolicies: [TopicSpec.Policy] = [.compact, .compactDelete]
    var hasKeyedTopics: Bool = false
    /// These replace the drawn values in every compacted topic.
    package var segmentMs: Int64?
    package var retentionMs: Int64?
    package var deleteRetentionMs: Int64?
    var taskTopics: [TaskTopic] = TaskTopic.allCases
    var hasTaskTopics: Bool = false
    var taskPartitions: ClosedRange<Int64> = 1...1
    var tieredTopics: [TieredTopic] = [.kept]
    var hasTieredTopics: Bool = false

    static func drawn(count: Int, from chance: inout SeededGenerator) -> TopicOptions {
        var options = TopicOptions()
        options.specs = (0..<count).map { TopicSpec.drawn("shared.\($0)", from: &chance) }
        (options.transactionalProducers, options.pauseMs) = (chance.pick(0, 1, 2, 3), chance.pick(40, 100))
        (options.operatorPauseMs, options.absenceMaxMs) = (
            chance.pick(200, 800), chance.pick(500, 2000, 86_400_000)
        )
        options.actions = OperatorAction.allCases.filter {
            ![.maintenance, .apply].contains($0) && !chance.once(in: 3)
        }
        if options.actions.contains(.deleteProtected) { options.actions.append(.apply) }
        if options.actions.contains(.canStop) { options.actions.append(.maintenance) }
        options.tieredTopics = [.kept, .compacted, .expiring] + (chance.once(in: 3) ? [.unclean] : [])
        return options
    }

    var brokerProperties: [String: String] {
        guard !specs.isEmpty else { return [:] }
        return [
            "log.cleaner.backoff.ms": "300",
            "log.cleaner.replica.absence.max.ms": "\(absenceMaxMs)",
            "log.retention.check.interval.ms": "300",
            "offsets.topic.num.partitions": "1",
            "transaction.state.log.num.partitions": "2",
            "transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
        ]
    }

    fileprivate var presets: [TopicSpec] {
        let keyed = (hasKeyedTopics ? keyedPolicies : []).map { policy in
            var spec = TopicSpec("keyed.\(policy)", policy)
            if policy != .compact { (spec.retentionMs, spec.isTrimmed) = (4000, true) }
            return spec
        }
        let tasks = (hasTaskTopics ? taskTopics : []).map { kind in
            var spec = TopicSpec("tasks.\(kind)", kind == .compacted ? .compact : .delete)
            spec.partitions = Int32(taskPartitions.lowerBound)...Int32(taskPartitions.upperBound)
            (spec.isQueue, spec.segmentMs) = (true, kind == .ordinary ? 5000 : 300)
            if kind == .expiring { (spec.retentionMs, spec.isTrimmed) = (1500, true) }
            return spec
        }
        let tiered = (hasTieredTopics ? tieredTopics : []).map { kind in
            var spec = TopicSpec("tiered.\(kind)", kind == .compacted ? .compact : .delete)
            (spec.isUnclean, spec.segmentMs) = (kind == .unclean, 300)
            if kind == .kept { spec.partitions = 2...2 }
            if kind == .expiring { (spec.retentionMs, spec.isTrimmed) = (3000, true) }
            return spec
        }
        return (keyed + tasks + tiered).map { preset in
            var spec = preset
            (spec.isTiered, spec.localRetentionMs) = (true, 200)
            return spec
        }
    }
}

extension SimulationOptions {
    /// Adds the compacted topics, long absences, and enough brokers and disks to move replicas between.
    package mutating func enableCompaction() {
        workload.topics.hasKeyedTopics = true
        (brokers, disks) = (max(brokers, 3), max(disks, 2))
        if !faults.kinds.contains(.absence) { faults.kinds.append(.absence) }
        slowDownZnodeClients()
    }

    mutating func disableCompaction() {
        workload.topics.hasKeyedTopics = false
        for index in workload.topics.specs.indices { workload.topics.specs[index].policy = .delete }
    }

    /// Fewer znode requests pay for the work of other features.
    mutating func slowDownZnodeClients() {
        (workload.clients, workload.pauseMs) = (min(workload.clients, 3), max(workload.pauseMs, 60))
    }

    /// Adds the topics of the presets, and adapts all to the run's features and faults.
    mutating func fitTopics() {
        var topics = workload.topics
        let presets = topics.presets.filter { preset in !topics.specs.contains { $0.name == preset.name } }
        // An unclean election takes two brokers down in turn.
        let allowsUnclean =
            store.isEnabled && voters >= 3 && !faults.kinds.contains(.membership) && !liveness.isEnabled
            && faults.operations.faults.isEmpty
        // A second broker that loses records could have had the last copy.
        let cachesWrites =
            topics.cachesWrites && brokerRoleCount >= 3 && faults.operations.faults.isEmpty
        if cachesWrites { faults.kinds.removeAll { [.wipe, .failSync, .failWriteBack].contains($0) } }
        topics.specs = (topics.specs + presets).filter { !$0.isUnclean || allowsUnclean }.map { drawn in
            var spec = drawn
            spec.cachesWrites = cachesWrites && !spec.isUnclean
            if !store.isEnabled { (spec.isTiered, spec.switchesTiering) = (false, false) }
            spec.isQueue = spec.isQueue && workload.shares.isEnabled
            spec.isValidated = spec.isValidated && usesSchemas
            // The checkers of a queue follow one topic id, and a late CreateTopics would undo the other changes.
            spec.isRecreated =
                spec.isRecreated && !spec.isQueue && !spec.switchesTiering && spec.partitions.count == 1
            guard spec.isCompacted else { return spec }
            spec.segmentMs = topics.segmentMs ?? spec.segmentMs
            spec.deleteRetentionMs = topics.deleteRetentionMs ?? spec.deleteRetentionMs
            if spec.policy == .compactDelete { spec.retentionMs = topics.retentionMs ?? spec.retentionMs }
            return spec
        }
        topics.hasClockSkew = faults.kinds.contains(.skewClock)
        // Operator faults depend on the replication factor, and `lateWitness` on idle coordinators.
        if !faults.operations.faults.isEmpty {
            topics.replicas = workload.kafka.replicas...workload.kafka.replicas
        }
        if faults.operations.faults.contains(.lateWitness) { topics.transactionalProducers = 0 }
        if liveness.isEnabled { topics.replicas = 3...3 }
        workload.topics = topics
    }
}
