import Client
import Messages
package import Vocabulary

/// What a change of configs would do to the retention of topics, worked out before the change is made.
package struct RetentionPreview {
    /// A nil value removes the stored one.
    package typealias Changes = [(name: String, value: String?)]

    /// Where the values are stored.
    package enum Level: Equatable {
        case topic
        case broker(BrokerID)
        case cluster

        /// The protocol's ConfigSource. The lowest one wins (KIP-226).
        fileprivate var source: Int8 {
            switch self {
            case .topic: 1
            case .broker: 2
            case .cluster: 3
            }
        }
    }

    package struct Topic {
        package let name: String
        package let before: TopicRetention
        package let after: TopicRetention
    }

    private typealias Config = DescribeConfigsResponse.DescribeConfigsResourceResult

    /// Each topic config, and the broker config that it inherits.
    private static let names: [(topic: String, broker: String?)] = [
        ("cleanup.policy", "log.cleanup.policy"), ("retention.ms", "log.retention.ms"),
        ("retention.bytes", "log.retention.bytes"), ("share.retention.max.ms", nil),
        (tiering, nil), ("remote.log.delete.on.disable", nil),
    ]
    private static let tiering: String = "remote.storage.enable"
    private static let units: [(name: String, ms: Int64)] = [
        ("log.retention.minutes", 60_000), ("log.retention.hours", 3_600_000),
    ]
    private static let topicsPerRequest: Int = 500

    /// Those whose retention changes, of the topics whose configs the user may read.
    package private(set) var topics: [Topic] = []
    /// The changes only name limits for one topic, so deleting its older records is their purpose.
    package let setsOnlyLimits: Bool
    private let changes: Changes
    private let connection: any AdminConnection

    /// A removed value gives way to a default, which the user has not named and may not know.
    package var removesValue: Bool { changes.contains { $0.value == nil } }

    package static func isNeeded(for changes: Changes, at level: Level) -> Bool {
        !relevant(changes, at: level).isEmpty
    }

    package init(
        of changes: Changes, at level: Level, topics names: [String], _ connection: any AdminConnection
    )
        throws
    {
        let changes: Changes = Self.relevant(changes, at: level)
        self.connection = connection
        self.changes = changes
        let removesValue: Bool = changes.contains { $0.value == nil }
        setsOnlyLimits = level == .topic && !removesValue && !changes.contains { $0.name == "cleanup.policy" }
        if changes.isEmpty { return }
        let route: AdminRoute = if case .broker(let id) = level { .broker(id) } else { .controller }
        let defaults: [String: String] = removesValue ? try Self.lastDefaults(connection) : [:]
        for chunk in names.chunks(of: Self.topicsPerRequest) {
            var request: DescribeConfigsRequest = AdminRequests.describeTopicConfigs(
                chunk, keys: level == .topic ? nil : Self.names.map(\.topic))
            request.includeSynonyms = true
            for result in try connection.call(request, to: route).results where result.errorCode == 0 {
                let before: TopicRetention = TopicRetention(result.configs)
                var after: TopicRetention = before
                for (name, value) in changes {
                    let config: Config? = result.configs.first { $0.name == name }
                    let source: Int8 = config?.configSource ?? .max
                    if let value {
                        if source >= level.source { after.set(name, to: value) }
                    } else if source == level.source {
                        let inherited: String? = config?.synonyms.first { $0.source > source }.flatMap(
                            Self.value)
                        // A default backup does not take over the records of a tiered topic.
                        after.set(name, to: name == Self.tiering ? nil : inherited ?? defaults[name])
                    }
                }
                if after != before {
                    topics.append(Topic(name: result.resourceName, before: before, after: after))
                }
            }
        }
    }

    /// One sentence for each way in which the change deletes existing records.
    package func losses(at now: Timestamp, partitions: (String) -> [TopicPartition]) throws -> [String] {
        let stricter: [Topic] = topics.filter {
            $0.after.compacts && !$0.before.compacts || $0.after.bytes < $0.before.bytes
                || $0.after.ageMs < $0.before.ageMs
        }
        let contents: LogContents = try LogContents(of: stricter.flatMap { partitions($0.name) }, connection)
        var expired: [TopicPartition: Int64] = [:]
        for (ageMs, group) in Dictionary(grouping: stricter, by: \.after.ageMs) where ageMs < .max {
            let places: [TopicPartition] = group.filter { ageMs < $0.before.ageMs }.flatMap {
                partitions($0.name)
            }
            expired.merge(try contents.firstOffsets(of: places, since: now.milliseconds - ageMs)) { $1 }
        }
        var losses: [String] = []
        let removesTiering: Bool = changes.contains { $0.name == Self.tiering && $0.value == nil }
        for topic in topics where removesTiering && topic.after.deletesRemoteOnDisable {
            guard topic.before.isTiered, !topic.after.isTiered, !topic.before.compacts else { continue }
            losses.append(
                "removing \(Self.tiering) deletes the records of \(topic.name) that are only in remote storage"
            )
        }
        for topic in stricter {
            let name: String = topic.name
            let places: [TopicPartition] = partitions(name)
            guard contents.mayHaveRecords(in: places) else { continue }
            if topic.after.compacts, !topic.before.compacts {
                losses.append(
                    "compaction deletes the records of \(name) that have no key, and all but the latest of each key"
                )
            }
            if topic.after.bytes < topic.before.bytes {
                losses.append(
                    "retention.bytes=\(topic.after.bytes) deletes the oldest records of \(name) above that size"
                )
            }
            guard topic.after.ageMs < topic.before.ageMs else { continue }
            let count: Int64? = contents.count(in: places, before: expired)
            if count == 0 { continue }
            let amount: String = count.map { "up to \($0)" } ?? "an unknown number"
            losses.append("retention.ms=\(topic.after.ageMs) deletes \(amount) of the records of \(name)")
        }
        return losses
    }

    /// Under the names of the topic configs.
    private static func relevant(_ changes: Changes, at level: Level) -> Changes {
        changes.compactMap { change in
            names.first { (level == .topic ? $0.topic : $0.broker) == change.name }.map {
                ($0.topic, change.value)
            }
        }
    }

    /// In the unit of the topic config.
    private static func value(of synonym: DescribeConfigsResponse.DescribeConfigsSynonym) -> String? {
        guard let unit = units.first(where: { $0.name == synonym.name }) else { return synonym.value }
        return synonym.value.flatMap { Int32($0) }.map { "\(Int64($0) * unit.ms)" }
    }

    /// The values that apply where a topic's description lists no other. It omits those in minutes and hours.
    private static func lastDefaults(_ connection: any AdminConnection) throws -> [String: String] {
        var configs: [Config] = []
        if let broker = connection.runningBrokers.first {
            let request: DescribeConfigsRequest = AdminRequests.describeConfigs(
                AdminRequests.brokerResource, ["\(broker)"], keys: units.map(\.name))
            configs = try connection.call(request, to: .broker(broker)).results.flatMap(\.configs)
        }
        let ages: [Int64] = units.compactMap { unit in
            configs.first { $0.name == unit.name }?.value.flatMap { Int32($0) }.map { Int64($0) * unit.ms }
        }
        return ["cleanup.policy": "delete", "retention.ms": "\(ages.first ?? TopicRetention.defaultAgeMs)"]
    }
}
