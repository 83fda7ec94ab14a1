import Vocabulary

/// The configurations of one kind of resource, by name.
package struct ConfigCatalogue: Sendable {
    /// `topic` or `broker`, for messages.
    package let kind: String
    package private(set) var definitions: [String: ConfigDefinition] = [:]
    /// Sorted, without those that are listed only where they are set.
    package private(set) var names: [String] = []

    package static let topic = ConfigCatalogue("topic") { $0.addTopicConfigs() }
    package static let clientMetrics = ConfigCatalogue("client metrics") { $0.addClientMetrics() }
    package static let group = ConfigCatalogue("group") { $0.addGroupConfigs() }
    package static let broker = ConfigCatalogue("broker") {
        $0.addBrokerBasics()
        $0.addBrokerNetwork()
        $0.addBrokerQuotas()
        $0.addBrokerLog()
        $0.addBrokerReplication()
        $0.addBrokerGroups()
        $0.addBrokerCoordinators()
        $0.addBrokerSecurity()
        $0.addBrokerSasl()
        $0.addBrokerTiers()
        $0.addBrokerQuorum()
        $0.addBrokerMetadataLog()
        $0.addZooKeeper()
        $0.addBrokerLater()
    }

    /// What `name` is. A broker's may stand behind a listener's name, or a listener's and a mechanism's, as in
    /// `listener.name.internal.plain.sasl.jaas.config` (KIP-103, KIP-226).
    package subscript(name: String) -> ConfigDefinition? {
        if let definition = definitions[name] { return definition }
        guard name.hasPrefix(Self.listenerPrefix) else { return nil }
        let parts = name.dropFirst(Self.listenerPrefix.utf8.count)
            .split(separator: ".", maxSplits: 2, omittingEmptySubsequences: false)
        guard parts.count == 3 else { return nil }
        let definition = definitions["\(parts[1]).\(parts[2])"] ?? definitions[String(parts[2])]
        return definition?.isListeners == true ? definition : nil
    }

    /// How a change of `name` reaches brokers while they run; nil: there is no such configuration.
    package func reach(of name: String) -> ConfigDefinition.Reach? {
        guard let definition = self[name] else { return nil }
        if definition.name == name { return definition.reach }
        return definition.reach == .clusterWide ? .clusterWide : .perBroker
    }

    private static let listenerPrefix = "listener.name."

    /// Checks one property.
    ///
    /// - Throws: also for a name that does not exist.
    package func validate(_ name: String, _ value: String) throws(ConfigError) {
        guard let definition = self[name] else { throw ConfigError("Unknown \(kind) config name: \(name)") }
        try definition.validate(value)
    }

    /// Described only for the topics that set them.
    package static let unlistedTopicNames: [String] = MirrorConfig.names + [ShareConfig.retentionMax, TopicSettings.internalSegmentBytes, TieringConfig.download] + SchemaConfig.topicNames

    private init(_ kind: String, _ fill: (inout ConfigCatalogue) -> Void) {
        self.kind = kind
        fill(&self)
        names = definitions.keys.filter { !Self.unlistedTopicNames.contains($0) }.sorted()
    }

    mutating func add(
        _ name: String, _ type: ConfigType, _ defaultValue: String?, _ validator: ConfigValidator = .any,
        _ importance: ConfigDefinition.Importance = .medium, reach: ConfigDefinition.Reach = .readOnly,
        _ effect: ConfigDefinition.Effect = .now, sensitive: Bool = false, ofListeners: Bool = false,
        from synonyms: [ConfigSynonym] = [],
        does documentation: String
    ) {
        invariant(definitions[name] == nil, "\(kind) config \(name) is defined twice")
        definitions[name] = ConfigDefinition(
            name: name, type: type, defaultValue: defaultValue, validator: validator, importance: importance,
            reach: reach, effect: effect, isListeners: ofListeners || reach == .perListener,
            isSensitive: sensitive || type == .password, synonyms: synonyms,
            documentation: documentation + Self.notice(effect))
    }

    private static func notice(_ effect: ConfigDefinition.Effect) -> String {
        switch effect {
        case .now: ""
        case .atStart:
            " A dynamic value is stored but ignored."
        case .later: " Accepted for compatibility, but without effect in this version."
        }
    }

    /// Many, a line each.
    mutating func addLines(
        _ effect: ConfigDefinition.Effect, reach: ConfigDefinition.Reach = .readOnly, ofListeners: Bool = false, _ lines: [ConfigLine]
    ) {
        for line in lines {
            add(
                line.name, line.type, line.defaultValue, line.validator, reach: reach, effect,
                ofListeners: ofListeners, does: line.documentation)
        }
    }

    /// Many that have no effect yet.
    mutating func addLater(_ lines: [ConfigLine], reach: ConfigDefinition.Reach = .readOnly, ofListeners: Bool = false) {
        addLines(.later, reach: reach, ofListeners: ofListeners, lines)
    }
}

/// A configuration that is told in one line: `.init(.int, "group.max.size", "200", .atLeast(1), "How many ...")`.
struct ConfigLine {
    let name: String
    let type: ConfigType
    let defaultValue: String?
    let validator: ConfigValidator
    let documentation: String

    init(_ type: ConfigType, _ name: String, _ defaultValue: String?, _ documentation: String) {
        self.init(type, name, defaultValue, .any, documentation)
    }

    init(
        _ type: ConfigType, _ name: String, _ defaultValue: String?, _ validator: ConfigValidator,
        _ documentation: String
    ) {
        self.name = name
        self.type = type
        self.defaultValue = defaultValue
        self.validator = validator
        self.documentation = documentation
    }
}
