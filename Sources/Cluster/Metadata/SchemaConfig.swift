import HashTreeCollections
package import Vocabulary

/// The configs of the schema registry and of validation.
package enum SchemaConfig {
    package static let listener: String = "schema.registry.listener"
    /// Set on `_schemas`, so that nodes without the listener protect the topic too.
    package static let managed: String = "schema.registry.managed"
    fileprivate static let action: String = "schema.validation.action"
    fileprivate static let context: String = "confluent.schema.validation.context.name"
    fileprivate static let strategyPackage: String = "io.confluent.kafka.serializers.subject."

    static let topicNames: [String] =
        [managed, action, context]
        + ["key", "value"].flatMap {
            [
                "\($0).schema.validation", "confluent.\($0).schema.validation",
                "confluent.\($0).subject.name.strategy",
            ]
        }

    /// What the registry sets on its topic.
    package static var topicConfigs: [(name: String, value: String)] {
        InternalTopic.schemas.pinnedConfigs + [(managed, "true")]
    }

    static func isManaged(_ values: Controller.Values) -> Bool { values[managed] != nil }

    @_optimize(none)
    static func checkChange(
        of topic: String, from old: Controller.Values, to new: Controller.Values, in image: ClusterImage
    ) throws(MetadataError) {
        let changed = topicNames.filter { new[$0] != nil && new[$0] != old[$0] }
        // An older broker would admit invalid records.
        if !changed.isEmpty { try image.require(.schemaRegistry) }
        let isRegistry = topic == TopicName.schemas
        if let name = changed.first(where: { ($0 == managed) != isRegistry || TopicName.isInternal(topic) }) {
            throw MetadataError(.invalidConfig, "\(name) does not apply to the topic \(topic).")
        }
        if new[context]?.utf8.contains(UInt8(ascii: ":")) == true {
            throw MetadataError(.invalidConfig, "\(context) must be a name without colons, such as .staging.")
        }
        guard isManaged(old) || isManaged(new) else { return }
        for (name, _) in InternalTopic.schemas.pinnedConfigs {
            try InternalTopic.schemas.checkChange(of: name, to: new[name])
        }
    }

    /// Sorted by topic.
    package static func validations(in image: ClusterImage) -> [SchemaValidation] {
        let names = image.configs.compactMap { resource, values in
            resource.kind == .topic && values.keys.contains { $0.hasSuffix(".schema.validation") }
                ? resource.name : nil
        }
        return names.sorted().compactMap { validation(of: $0, in: image) }
    }

    /// Nil if the topic validates nothing.
    package static func validation(of topic: String, in image: ClusterImage) -> SchemaValidation? {
        let values = image.config(.topic(topic))
        func text(_ name: String) -> String { ConfigDefinition.trimmed(values[name] ?? "") }
        func rule(_ part: String) -> SchemaValidation.Rule {
            let checksID = text("confluent.\(part).schema.validation").lowercased() == "true"
            let strategy = text("confluent.\(part).subject.name.strategy").exact.split(separator: ".").last
            return (
                .init(rawValue: text("\(part).schema.validation")) ?? (checksID ? .id : .off),
                strategy.flatMap { .init(rawValue: $0) } ?? .topic
            )
        }
        let (key, value, name) = (rule("key"), rule("value"), text(context))
        if key.level == .off, value.level == .off { return nil }
        return SchemaValidation(
            topic: topic, key: key, value: value,
            context: name == "default" ? "." : name.exact.hasPrefix(".") ? name : "." + name,
            rejects: text(action) != "count")
    }
}

extension ClusterImage {
    package var managesSchemas: Bool { SchemaConfig.isManaged(config(.topic(TopicName.schemas))) }
}

extension ConfigCatalogue {
    @_optimize(none)
    mutating func addTopicSchemas() {
        let strategies = SchemaValidation.Strategy.allCases.map(\.rawValue)
        for part in ["key", "value"] {
            add(
                "\(part).schema.validation", .string, "off",
                .oneOf(SchemaValidation.Level.allCases.map(\.rawValue)), reach: .clusterWide,
                does: "Check the schema id of each \(part), or also its payload. Needletail only.")
            add(
                "confluent.\(part).schema.validation", .boolean, "false", reach: .clusterWide,
                does: "Like \(part).schema.validation=id, unless that is set.")
            add(
                "confluent.\(part).subject.name.strategy", .string, strategies[0],
                .oneOf(strategies + strategies.map { SchemaConfig.strategyPackage + $0 }),
                reach: .clusterWide,
                does: "How validation finds the subject of a \(part).")
        }
        add(
            SchemaConfig.action, .string, "reject", .oneOf(["reject", "count"]), reach: .clusterWide,
            does: "Reject invalid records, or only count and log them. Needletail only.")
        add(
            SchemaConfig.context, .string, "default", reach: .clusterWide,
            does: "The registry context that validation uses.")
        add(
            SchemaConfig.managed, .string, nil, .oneOf(["true"]), reach: .clusterWide,
            does: "Set by the schema registry to protect _schemas. Needletail only.")
    }
}
