import HashTreeCollections
import Vocabulary

// Which values configurations may take. Codes and messages are Kafka's.
extension Controller {
    /// The longest value, in bytes: every version of the protocol can tell it.
    private static let valueBytesMax = Int(Int16.max)

    /// The configuration of a new topic, by name.
    @_optimize(none)
    func checkTopicConfigs(
        _ configs: [(name: String, value: String?)]
    ) throws(MetadataError) -> [(name: String, value: String)] {
        if configs.isEmpty { return [] }
        var values = Values()
        let missing = configs.filter { $0.value == nil }.map(\.name)
        if !missing.isEmpty {
            throw MetadataError(
                .invalidConfig,
                "Null value not supported for topic configs: \(missing.joined(separator: ","))")
        }
        for (name, value) in configs {
            try ConfigDefinition.checkSize(of: value)
            values[name] = value
        }
        try check(topicValues: values)
        return values.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }

    @_optimize(none)
    func check(
        _ values: Values, changed: [String], of resource: ConfigResource
    ) throws(MetadataError) {
        if changed.contains(where: { (values[$0]?.utf8.count ?? 0) > Self.valueBytesMax }) {
            throw MetadataError(
                .invalidConfig,
                "The configuration value cannot be added because it exceeds the maximum value size of "
                    + "\(Self.valueBytesMax) bytes.")
        }
        switch resource.kind {
        case .topic:
            try check(topicValues: values)
            for name in changed { try InternalTopic(named: resource.name)?.checkChange(of: name, to: values[name]) }
        case .broker:
            try checkInSyncMin(values, changed: changed, of: resource)
            try check(brokerValues: values, changed: changed, of: resource)
        case .clientMetrics: try check(clientMetrics: values)
        case .group: try check(groupValues: values)
        case .brokerLogger: invariantFailed("\(resource) has no configuration")
        }
    }

    @_optimize(none)
    private func check(topicValues values: Values) throws(MetadataError) {
        for (name, value) in values.sorted(by: { $0.key < $1.key }) {
            do throws(ConfigError) {
                try ConfigCatalogue.topic.validate(name, value)
            } catch {
                throw MetadataError(.invalidConfig, error.message)
            }
        }
        if values[TopicSettings.internalSegmentBytes] != nil { try image.require(.streamsGroups) }
        if values[TieringConfig.download] != nil { try image.require(.retainedPoints) }
        let lags = ["min.compaction.lag.ms", "max.compaction.lag.ms"]
        if lags.allSatisfy({ values[$0] == nil }) { return }
        let configs = self.configs
        let found = lags.map { Int64(ConfigDefinition.trimmed(values[$0] ?? configs.topic("", $0).value ?? "")) ?? 0 }
        if found[0] > found[1] {
            throw MetadataError(
                .invalidConfig,
                "conflict topic config setting \(lags[0]) (\(found[0])) > \(lags[1]) (\(found[1]))")
        }
    }

    /// Which replicas may lead rests on `min.insync.replicas`, so all brokers must have the same (KIP-966).
    private func checkInSyncMin(
        _ values: Values, changed: [String], of resource: ConfigResource
    ) throws(MetadataError) {
        let name = "min.insync.replicas"
        guard changed.contains(name) else { return }
        if resource != .brokerDefault {
            throw MetadataError(.invalidConfig, "Broker-level \(name) cannot be altered while ELR is enabled.")
        }
        if values[name] == nil {
            throw MetadataError(.invalidConfig, "Cluster-level \(name) cannot be removed while ELR is enabled.")
        }
    }

    @_optimize(none)
    private func check(
        brokerValues values: Values, changed: [String], of resource: ConfigResource
    ) throws(MetadataError) {
        let catalogue = ConfigCatalogue.broker
        let set = changed.filter { values[$0] != nil }
        if let name = set.first(where: { catalogue[$0] == nil }) { throw resource.unknown(name) }
        func refuse(_ reach: ConfigDefinition.Reach, _ why: String) throws(MetadataError) {
            let names = changed.filter { catalogue.reach(of: $0) == reach }
            if !names.isEmpty {
                throw MetadataError(.invalidRequest, "\(why): [\(names.joined(separator: ", "))]")
            }
        }
        try refuse(.readOnly, "Cannot update these configs dynamically")
        try refuse(
            .perListener,
            "These security configs can be dynamically updated only per-listener using the listener prefix")
        // A stored value can still be deleted.
        let startOnly = set.filter { catalogue[$0]?.refusesDynamicValue == true }
        if !startOnly.isEmpty {
            throw MetadataError(
                .invalidRequest,
                "Cannot update these configs dynamically: [\(startOnly.joined(separator: ", "))]. "
                    + "Edit the configuration file and restart the broker.")
        }
        for name in set {
            do throws(ConfigError) {
                try catalogue.validate(name, values[name]!)
            } catch {
                throw MetadataError(.invalidRequest, error.message)
            }
        }
        if resource == .brokerDefault {
            try refuse(.perBroker, "Cannot update these configs at default cluster level, broker id must be specified")
        }
    }

    @_optimize(none)
    private func check(groupValues values: Values) throws(MetadataError) {
        let configs = self.configs
        for (name, value) in values.sorted(by: { $0.key < $1.key }) {
            do throws(ConfigError) { try ConfigCatalogue.group.validate(name, value) } catch {
                throw MetadataError(.invalidConfig, error.message)
            }
            guard let (least, most) = ConfigCatalogue.bounds(ofGroup: name), let number = Int(ConfigDefinition.trimmed(value)) else { continue }
            if number < configs.number(least) { throw MetadataError(.invalidConfig, "\(name) must be greater than or equal to \(least)") }
            if number > configs.number(most) { throw MetadataError(.invalidConfig, "\(name) must be less than or equal to \(most)") }
        }
        for kind in ["consumer", "share", "streams"] {
            let (session, heartbeat) = ("\(kind).session.timeout.ms", "\(kind).heartbeat.interval.ms")
            func number(_ name: String) -> Int { values[name].flatMap { Int(ConfigDefinition.trimmed($0)) } ?? configs.number("group.\(name)") }
            if values[session] != nil || values[heartbeat] != nil, number(session) <= number(heartbeat) {
                throw MetadataError(.invalidConfig, "\(session) must be greater than \(heartbeat)")
            }
        }
    }

    @_optimize(none)
    private func check(clientMetrics values: Values) throws(MetadataError) {
        for (name, value) in values.sorted(by: { $0.key < $1.key }) {
            guard ConfigCatalogue.clientMetrics[name] != nil else {
                throw MetadataError(.invalidRequest, "Unknown client metrics configuration: \(name)")
            }
            do throws(ConfigError) {
                try ConfigCatalogue.clientMetrics.validate(name, value)
            } catch {
                throw MetadataError(.invalidConfig, error.message)
            }
        }
        if let value = values["interval.ms"].flatMap({ Int64(ConfigDefinition.trimmed($0)) }),
            !(100...3_600_000).contains(value)
        {
            throw MetadataError(
                .invalidRequest,
                "Invalid value \(value) for interval.ms, interval must be between 100 and 3600000 (1 hour)")
        }
        for pattern in ConfigDefinition.list(values["match"] ?? "") {
            let parts = pattern.exact.split(separator: "=").map { ConfigDefinition.trimmed($0) }
            guard parts.count == 2, ConfigCatalogue.clientMatches.contains(parts[0]) else {
                throw MetadataError(.invalidConfig, "Illegal client matching pattern: \(pattern)")
            }
        }
    }
}

extension ConfigResource {
    var catalogue: ConfigCatalogue {
        switch kind {
        case .topic: .topic
        case .clientMetrics: .clientMetrics
        case .group: .group
        case .broker, .brokerLogger: .broker
        }
    }

    func unknown(_ name: String) -> MetadataError {
        kind == .clientMetrics
            ? MetadataError(.invalidRequest, "Unknown client metrics configuration: \(name)")
            : MetadataError(.invalidConfig, "Unknown \(catalogue.kind) config name: \(name)")
    }
}
