import HashTreeCollections
import Vocabulary

/// The configs of share groups and their dead-letter topics (KIP-932, KIP-1191).
package enum ShareConfig {
    package static let deadLetterTopic: String = "errors.deadletterqueue.topic.name"
    package static let copiesDeadRecords: String = "errors.deadletterqueue.copy.record.enable"
    package static let acceptsDeadLetters: String = "errors.deadletterqueue.group.enable"
    package static let deadLetterPrefix: String = "errors.deadletterqueue.topic.name.prefix"
    /// A topic config. DescribeConfigs lists it only for topics that have it.
    package static let retentionMax: String = "share.retention.max.ms"

    /// Older brokers would delete the tasks that `retentionMax` promises to keep.
    static func checkTopic(names: [String], in image: ClusterImage) throws(MetadataError) {
        if names.contains(retentionMax) { try image.require(.healthReports) }
    }

    /// - Parameter values: those that a request sets.
    static func check(_ values: [(name: String, value: String)], _ configs: EffectiveConfigs)
        throws(MetadataError)
    {
        for (name, value) in values {
            if ConfigCatalogue.gatedShareConfigs.contains(name) { try configs.image.require(.shareGroups) }
            let value = ConfigDefinition.trimmed(value)
            if name == "share.auto.offset.reset", ShareOffsetReset(value) == nil {
                throw MetadataError(
                    .invalidConfig,
                    "Invalid value for \(name): use earliest, latest or an ISO 8601 duration such as by_duration:PT6H."
                )
            }
            if name == deadLetterTopic, !value.isEmpty,
                let problem = problem(ofName: value, prefix: configs.text(deadLetterPrefix) ?? "")
                    ?? problem(ofTopic: value, configs)
            {
                throw MetadataError(.invalidConfig, "Invalid value for \(name): \(problem).")
            }
        }
    }

    /// Why the name is not allowed for a dead-letter topic.
    package static func problem(ofName name: String, prefix: String) -> String? {
        if let problem = TopicName.problem(name) { return problem }
        if name.exact.hasPrefix("__") { return "the name of a dead-letter topic must not start with '__'" }
        let prefix = ConfigDefinition.trimmed(prefix)
        return name.exact.hasPrefix(prefix)
            ? nil : "\(deadLetterPrefix) requires a name that starts with '\(prefix)'"
    }

    /// Why a topic cannot take dead letters. Nil for a missing topic, which may be created later.
    package static func problem(ofTopic name: String, _ configs: EffectiveConfigs) -> String? {
        guard configs.image.topicIDs[name] != nil else { return nil }
        if !configs.image.acceptsDeadLetters(topic: name) {
            return "set \(acceptsDeadLetters)=true on topic \(name)"
        }
        if configs.topic(name, MirrorConfig.source).value != nil {
            return "topic \(name) is a read-only mirror"
        }
        let policies = ConfigDefinition.list(configs.topic(name, "cleanup.policy").value ?? "")
        return policies.contains("compact")
            ? "topic \(name) is compacted, which would drop dead letters" : nil
    }
}

extension ClusterImage {
    package var supportsShareGroups: Bool { features[FeatureRange.shareVersion] ?? 0 >= 1 }

    package func acceptsDeadLetters(topic: String) -> Bool {
        ConfigDefinition.trimmed(config(.topic(topic))[ShareConfig.acceptsDeadLetters] ?? "").lowercased()
            == "true"
    }
}

extension EffectiveConfigs {
    /// A group's own value is kept within the broker's limits, which may have changed since it was set.
    package func boundedNumber(ofGroup id: String, _ name: String) -> Int64 {
        let config = group(id, name)
        let value = Int64(ConfigDefinition.trimmed(config.value ?? "")) ?? 0
        guard config.source == .group, let bounds = ConfigCatalogue.bounds(ofGroup: name) else {
            return value
        }
        return min(max(value, Int64(number(bounds.min))), Int64(number(bounds.max)))
    }
}

/// A value of `share.auto.offset.reset`.
package enum ShareOffsetReset: Equatable, Sendable {
    case earliest, latest
    case byDuration(milliseconds: Int64)

    package init?(_ text: String) {
        let prefix = "by_duration:"
        if text == "earliest" || text == "latest" {
            self = text == "latest" ? .latest : .earliest
        } else if text.exact.hasPrefix(prefix),
            let duration = Self.milliseconds(in: text.uppercased().utf8.dropFirst(prefix.utf8.count))
        {
            self = .byDuration(milliseconds: duration)
        } else {
            return nil
        }
    }

    /// Parses `PnDTnHnMn.nS`, where each part is optional.
    private static func milliseconds(in text: Substring.UTF8View) -> Int64? {
        let parts = text.dropFirst().split(separator: UInt8(ascii: "T"), omittingEmptySubsequences: false)
        guard text.first == UInt8(ascii: "P"), text.count > 1, parts.count <= 2, parts.last?.isEmpty == false
        else { return nil }
        let units: [[(symbol: Unicode.Scalar, ms: Double)]] = [
            [("D", 86_400_000)], [("H", 3_600_000), ("M", 60_000), ("S", 1000)],
        ]
        var total = 0.0
        for (var rest, units) in zip(parts, units) {
            for unit in units {
                guard let end = rest.firstIndex(of: UInt8(ascii: unit.symbol)) else { continue }
                let digits = rest[..<end]
                guard
                    digits.allSatisfy({
                        (48...57).contains($0) || $0 == UInt8(ascii: ".") && unit.symbol == "S"
                    }),
                    let value = Double(String(decoding: digits, as: UTF8.self))
                else { return nil }
                total += value * unit.ms
                rest = rest[end...].dropFirst()
            }
            if !rest.isEmpty { return nil }
        }
        return total < 1e18 ? Int64(total) : nil
    }
}
