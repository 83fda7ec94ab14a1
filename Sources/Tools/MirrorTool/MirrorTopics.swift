import Admin
import Assembly
import Client
import CommandSupport
import Configuration
import CoreProperties
import Messages
import Metadata
import MirrorCopy
import Vocabulary

/// Gives the target the source's topics, partition counts, configs and log start offsets.
final class MirrorTopics {
    typealias Topic = MirrorInventory.Topic

    private let target: MirrorCluster
    private let replicationFactor: Int16?
    private let skippedConfigs: Set<String>
    private let report: MirrorReport
    /// What the target's topics inherit from its brokers.
    private var defaults: [String: String] = [:]
    private var trimmed: [TopicID: [Int32: Int64]] = [:]
    /// The topics with a config that the target does not accept.
    private var incomplete: Set<String> = []

    /// These name the source's brokers, or describe its storage or its registry.
    private static let localPrefixes: [String] = [
        "leader.replication.", "follower.replication.", "remote.", "local.retention.", "mirror.", "balancer.",
        TopicProperties.schemaRegistryManaged.name,
    ]
    /// These decide which records a topic accepts and keeps. They are copied also where the source inherits them:
    /// otherwise a topic that is kept for ever would get the target's default retention.
    private static let inheritedConfigs: Set<String> = [
        "cleanup.policy", "retention.ms", "retention.bytes", "delete.retention.ms", "min.compaction.lag.ms",
        "max.compaction.lag.ms",
        "max.message.bytes", "compression.type", "message.timestamp.type", "message.timestamp.before.max.ms",
        "message.timestamp.after.max.ms",
    ]
    private static let minInSync: String = TopicProperties.minInSyncReplicas.name
    private static let policy: String = TopicProperties.cleanupPolicy.name
    private static let deletingConfigs: [String] = [policy, "retention.ms", "retention.bytes"]
    /// Under these, no cleanup policy deletes a record.
    private static let keepingConfigs: [(name: String, value: String)] = [
        ("max.compaction.lag.ms", "\(Int64.max)"), ("min.compaction.lag.ms", "\(Int64.max)"),
        ("retention.bytes", "-1"), ("retention.ms", "-1"),
    ]

    init(
        _ link: MirrorLink, replicationFactor: Int16? = nil, skippedConfigs: [String] = [],
        report: MirrorReport
    ) {
        target = MirrorCluster(link: link, side: .target)
        (self.replicationFactor, self.skippedConfigs, self.report) = (
            replicationFactor, Set(skippedConfigs), report
        )
    }

    /// Comes before any advice to delete a topic on the target, which could be the operator's Kafka.
    func requireMirrorSupport() throws {
        guard let result = try validateTopic(configs: [(MirrorConfig.source, "probe/")]) else { return }
        switch ErrorCode.of(result.errorCode) {
        case .invalidConfig:
            throw MirrorError(
                "the target is not Needletail, or is too old for mirror topics; are --from and --bootstrap swapped?"
            )
        case .unsupportedVersion:
            throw MirrorError("the target: \(brokerProblem(.unsupportedVersion, result.errorMessage))")
        default: break
        }
    }

    private func validateTopic(configs: [(name: String, value: String)]) throws -> CreateTopicsResponse
        .CreatableTopicResult?
    {
        let name = "needletail-mirror-\(target.link.host.randomNumber())"
        let request = AdminRequests.createTopics(
            [name], partitions: 1, replicationFactor: 1, configs: configs, validateOnly: true)
        return try target.call(request).topics.first
    }

    // MARK: - Topics and partitions

    /// - Returns: the topics that could not be created, each with its reason.
    func create(_ topics: [Topic], validateOnly: Bool) throws -> [String] {
        if topics.isEmpty { return [] }
        try readDefaults()
        let defaultFactor: Int16 = try replicationFactor ?? readDefaultFactor(of: topics[0].name)
        var problems: [String] = []
        // One request may create 10,000 partitions.
        var batches: [[Topic]] = [[]]
        for topic in topics {
            let partitions = (batches.last! + [topic]).reduce(0) { $0 + $1.source!.partitions.count }
            if batches.last!.count == MirrorCluster.itemsPerRequest || partitions > 5000 {
                batches.append([])
            }
            batches[batches.count - 1].append(topic)
        }
        for batch in batches where !batch.isEmpty {
            var request = CreateTopicsRequest(
                timeoutMs: Int32(clamping: target.link.timeoutMs / 2), validateOnly: validateOnly)
            request.topics = batch.map { topic in
                // With -1, the topic gains replicas as the target gains brokers.
                let factor =
                    replicationFactor ?? (topic.sourceFactor > defaultFactor ? topic.sourceFactor : -1)
                let configs = wantedConfigs(of: topic).merging([MirrorConfig.source: "\(topic.origin)"]) {
                    $1
                }
                return AdminRequests.createTopics(
                    [topic.name], partitions: Int32(topic.source!.partitions.count),
                    replicationFactor: factor,
                    configs: configs.sorted { $0.key < $1.key }.map { ($0.key, $0.value) },
                    validateOnly: validateOnly
                ).topics[0]
            }
            for result in try target.call(request).topics {
                let code = ErrorCode.of(result.errorCode)
                // The next inventory shows whose topic it is.
                if code == .none || code == .topicAlreadyExists { continue }
                let remedy =
                    code == .invalidReplicationFactor ? " Choose another with --replication-factor." : ""
                problems.append(
                    "topic \(result.name): \(brokerProblem(code, result.errorMessage, needs: "create on the topic"))\(remedy)"
                )
            }
        }
        return problems
    }

    /// Asks with a topic's own name, which the user may create. 1 if the target does not tell.
    private func readDefaultFactor(of name: String) throws -> Int16 {
        let request = AdminRequests.createTopics(
            [name], partitions: 1, replicationFactor: -1, configs: [], validateOnly: true)
        return max(1, try target.call(request).topics.first?.replicationFactor ?? 1)
    }

    /// - Returns: whether any topic has grown.
    func addPartitions(to topics: [Topic]) throws -> Bool {
        var hasGrown = false
        for topic in topics where topic.lacksPartitions {
            let request = AdminRequests.createPartitions(
                topic.name, count: Int32(topic.source!.partitions.count))
            for result in try target.call(request).results {
                // INVALID_PARTITIONS: another process has added them.
                if result.errorCode == 0 || result.errorCode == ErrorCode.invalidPartitions.rawValue {
                    hasGrown = true
                } else {
                    report.problem(
                        "topic \(topic.name): cannot add partitions: \(brokerProblem(.of(result.errorCode), result.errorMessage))"
                    )
                }
            }
        }
        return hasGrown
    }

    // MARK: - Configs

    /// What a mirrored topic needs for its configs to match the source's.
    func configChanges(of topic: Topic) throws -> (set: [(name: String, value: String)], delete: [String]) {
        if defaults.isEmpty { try readDefaults() }
        let wanted = wantedConfigs(of: topic)
        let set = wanted.filter { topic.targetConfigs[$0.key]?.value.exact != $0.value.exact }
        // What the source does not know is the operator's to set.
        let delete = topic.targetConfigs.filter { name, config in
            guard config.isOverride, wanted[name] == nil, isCopied(name),
                let source = topic.sourceConfigs[name]
            else { return false }
            if name == Self.minInSync, (Int(config.value) ?? 0) > (Int(source.value) ?? 0) { return false }
            return !source.isOverride && source.value != config.value
        }
        return (set.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }, delete.keys.sorted())
    }

    /// For a topic whose other configs are not copied. Keeping more is always safe.
    func extendRetention(of topics: [Topic]) throws {
        func limit(_ value: String?) -> Int64 { value.flatMap { Int64($0) }.map { $0 < 0 ? .max : $0 } ?? 0 }
        for topic in topics where topic.state == .mirroring {
            let longer = try configChanges(of: topic).set.filter {
                $0.name.hasPrefix("retention.")
                    && limit($0.value) > limit(topic.targetConfigs[$0.name]?.value)
            }
            for reason in try alter(topic, set: longer, delete: []) {
                report.problem("topic \(topic.name): cannot copy its retention: \(reason)")
            }
        }
    }

    /// Makes the copies name the cluster that their source was restored into.
    func adoptSource(of topics: [Topic]) throws {
        for topic in topics {
            guard let origin = topic.restoredOrigin else { continue }
            for reason in try alter(topic, set: [(MirrorConfig.source, origin)], delete: []) {
                report.warnOnce("topic \(topic.name): cannot record its restored source: \(reason)")
            }
        }
    }

    func updateConfigs(of topics: [Topic]) throws {
        try extendRetention(of: topics.filter { $0.has(.lostStart) })
        for topic in try topics.filter({ try $0.has(.lostStart) && hasOtherPolicy($0) }) {
            let missing = Self.keepingConfigs.filter { topic.targetConfigs[$0.name]?.value != $0.value }
            try alter(topic, set: missing, delete: []).forEach(report.problem)
        }
        for topic in topics where topic.state == .mirroring && !topic.has(.lostStart) {
            var (set, delete) = try configChanges(of: topic)
            // After a demotion, a topic may have these values only as defaults.
            set += wantedConfigs(of: topic).sorted { $0.key < $1.key }.filter { name, value in
                Self.deletingConfigs.contains(name)
                    && topic.targetConfigs[name].map { !$0.isOverride && $0.value == value } == true
            }.map { ($0.key, $0.value) }
            var refusals: [String] = try alter(topic, set: set, delete: delete)
            if !refusals.isEmpty { refusals = try alterSeparately(topic, set: set, delete: delete) }
            let isMissing: Bool = incomplete.contains(topic.name) || !refusals.isEmpty
            target.link.faults?.set(MirrorFault(.missingConfig), isPresent: isMissing, in: topic.target!.id)
            for reason in refusals {
                report.problem("topic \(topic.name): cannot copy its configs: \(reason)")
            }
        }
    }

    func hasOtherPolicy(_ topic: Topic) throws -> Bool {
        guard topic.state == .mirroring else { return false }
        let (set, delete) = try configChanges(of: topic)
        return (set.map(\.name) + delete).contains(Self.policy)
    }

    /// One config that the target refuses must not keep the others from it. While it refuses the source's cleanup policy,
    /// it keeps every record, because its own policy would delete other records than the source's.
    private func alterSeparately(_ topic: Topic, set: [(name: String, value: String)], delete: [String])
        throws
        -> [String]
    {
        var refusals: [String] = try alter(
            topic, set: set.filter { $0.name == Self.policy }, delete: delete.filter { $0 == Self.policy })
        var handled: Set<String> = [Self.policy]
        if !refusals.isEmpty {
            let missing = Self.keepingConfigs.filter { topic.targetConfigs[$0.name]?.value != $0.value }
            refusals += try alter(topic, set: missing, delete: [])
            handled.formUnion(Self.keepingConfigs.map(\.name))
        }
        return try refusals
            + set.filter { !handled.contains($0.name) }.flatMap { try alter(topic, set: [$0], delete: []) }
            + delete.filter { !handled.contains($0) }.flatMap { try alter(topic, set: [], delete: [$0]) }
    }

    /// - Returns: why the target refused, if it did.
    private func alter(_ topic: Topic, set: [(name: String, value: String)], delete: [String]) throws
        -> [String]
    {
        if set.isEmpty, delete.isEmpty { return [] }
        let response = try target.call(AdminRequests.alterTopicConfigs(topic.name, set: set, delete: delete))
        return response.responses.filter { $0.errorCode != 0 }.map {
            "\(brokerProblem(.of($0.errorCode), $0.errorMessage))"
        }
    }

    private func isCopied(_ name: String) -> Bool {
        !skippedConfigs.contains(name) && !Self.localPrefixes.contains(where: name.hasPrefix)
    }

    private func wantedConfigs(of topic: Topic) -> [String: String] {
        var wanted: [String: String] = [:]
        incomplete.remove(topic.name)
        for (name, config) in topic.sourceConfigs where isCopied(name) {
            // The target's defaults can change at any time, also while no mirror runs.
            let inherited: String? =
                topic.targetConfigs[name].flatMap { $0.isOverride ? nil : $0.value } ?? defaults[name]
            let isWanted: Bool =
                name == Self.minInSync
                ? Self.isChosenMinimum(config, of: topic, insteadOf: inherited)
                : config.isOverride || Self.deletingConfigs.contains(name)
                    || Self.inheritedConfigs.contains(name) && config.value != inherited
            guard isWanted else { continue }
            // Lifting the protection prepares a deletion, which is not copied either.
            if name == TopicProperties.deletionProtection.name, !config.value.lowercased().contains("true") {
                continue
            }
            let value = ConfigCatalogue.topic[name]?.normalized(config.value) ?? config.value
            do {
                try ConfigCatalogue.topic.validate(name, value)
                wanted[name] = value
            } catch {
                incomplete.insert(topic.name)
                report.notCopied("the topic config \(name)=\(config.value) is not copied: \(error.message)")
            }
        }
        return wanted
    }

    /// A minimum of 1 is no decision to weaken the target's if the topic has only one replica. A broker's value, which
    /// Kafka may have stored by itself, only raises it.
    private static func isChosenMinimum(
        _ config: MirrorCluster.Config, of topic: Topic, insteadOf inherited: String?
    )
        -> Bool
    {
        let minimum: Int = Int(config.value) ?? 1
        if config.isOverride { return minimum > 1 || topic.sourceFactor > 1 }
        return !config.isDefault && minimum > (inherited.flatMap { Int($0) } ?? 1)
    }

    /// The response to a validated creation lists a topic's configs. Without that, every inherited config is copied.
    private func readDefaults() throws {
        for config in try validateTopic(configs: [])?.configs ?? [] { defaults[config.name] = config.value }
    }

    // MARK: - Log start offsets

    /// Deletes the records that the source has deleted, and none that it has lost.
    /// - Parameter limits: the records from these offsets on stay.
    func trim(_ inventory: MirrorInventory, limits: [TopicPartition: Int64], _ losses: SourceLossCheck) throws
    {
        let deletable = Set(inventory.mirrored.map(\.targetID))
        trimmed = trimmed.filter { deletable.contains($0.key) }
        var due: [TopicPartition: (id: TopicID, offset: Int64)] = [:]
        for copy in target.link.copier.copies
        where deletable.contains(copy.topic.targetID) && !copy.hasLostEnd {
            let offset = min(copy.source?.start ?? 0, copy.copiedEnd ?? 0, limits[copy.place] ?? .max)
            if offset > trimmed[copy.topic.targetID]?[copy.place.partition] ?? 0 {
                due[copy.place] = (copy.topic.targetID, offset)
            }
        }
        if due.isEmpty { return }
        let names = Set(due.keys.map(\.topic))
        let limits = try losses.compare(inventory.topics.filter { names.contains($0.name) })
        for (place, wanted) in due { due[place]?.offset = min(wanted.offset, limits[place] ?? 0) }
        due = due.filter { $1.offset > trimmed[$1.id]?[$0.partition] ?? 0 }
        if due.isEmpty { return }
        try target.retrying {
            for (leader, places) in try target.byLeader(due.keys.sorted(), target.metadata()) {
                let results = try OffsetOperations(target.connection).deleteRecords(
                    before: places.map { ($0, due[$0]!.offset) }, at: leader,
                    timeoutMs: target.link.timeoutMs / 2)
                for (place, code) in results {
                    guard let (id, offset) = due[place] else { continue }
                    if code.isRetriable { throw ClientError.broker(code, "\(place)") }
                    if code == .none {
                        trimmed[id, default: [:]][place.partition] = offset
                    } else {
                        report.problem(
                            "topic \(place.topic): cannot delete old records: \(brokerProblem(code, nil, needs: "delete on the topic"))"
                        )
                    }
                }
            }
        }
    }
}
