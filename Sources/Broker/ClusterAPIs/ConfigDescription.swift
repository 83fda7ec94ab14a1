import BrokerRuntime
import Configuration
import HashTreeCollections
import Messages
import Metadata
import Partitions
import Requests
import Vocabulary

/// A resource of a request, once, with all the keys that are asked of it: a client that names the broker a thousand times gets
/// one description.
struct DescribedResource {
    let type: Int8
    let name: String
    /// Nil: all.
    private(set) var keys: Set<String>?

    static func all(in request: DescribeConfigsRequest) -> [DescribedResource] {
        struct Key: Hashable {
            let type: Int8
            let name: ExactText
        }
        var places = [Key: Int]()
        var resources: [DescribedResource] = []
        for asked in request.resources {
            let keys = asked.configurationKeys.flatMap { $0.isEmpty ? nil : $0 }
            let key = Key(type: asked.resourceType, name: asked.resourceName.exact)
            if let place = places[key] {
                if let keys { resources[place].keys?.formUnion(keys) } else { resources[place].keys = nil }
            } else {
                places[key] = resources.count
                resources.append(.init(type: key.type, name: key.name.text, keys: keys.map(Set.init)))
            }
        }
        return resources
    }
}

/// Makes the descriptions that one request asks for.
final class ConfigDescription {
    typealias Described = DescribeConfigsResponse.DescribeConfigsResourceResult

    private let view: ClusterView
    private let topology: Topology
    private let logLevel: RootLogger.Level
    private let configs: EffectiveConfigs
    private let request: DescribeConfigsRequest
    private var common = [ConfigResource.Kind: [Described]]()
    private lazy var topics = TopicConfigAnswers(configs) { [request] in Self.described($0, $0.value, request) }

    init(_ view: ClusterView, _ topology: Topology, logLevel: RootLogger.Level, _ request: DescribeConfigsRequest) {
        self.topology = topology
        self.logLevel = logLevel
        self.view = view
        configs = view.configs
        self.request = request
    }

    func describe(_ resource: DescribedResource) -> DescribeConfigsResponse.DescribeConfigsResult {
        var result = DescribeConfigsResponse.DescribeConfigsResult(
            errorMessage: nil, resourceType: resource.type, resourceName: resource.name)
        do throws(MetadataError) {
            let all = try describe(resource.type, resource.name)
            result.configs = resource.keys.map { keys in all.filter { keys.contains($0.name) } } ?? (resource.type == ConfigResource.Kind.broker.rawValue ? all.filter(Self.isListed) : all)
            result.configs += mirrorValues(of: resource)
        } catch {
            result.errorCode = error.code.rawValue
            result.errorMessage = error.message.isEmpty ? nil : error.message
        }
        return result
    }

    /// Returned only on request, because tools that copy or manage configs would try to set it.
    private func mirrorValues(of resource: DescribedResource) -> [Described] {
        guard resource.type == ConfigResource.Kind.topic.rawValue, let keys = resource.keys, let topic = view.image.topic(named: resource.name)
        else { return [] }
        var values: [(name: String, value: String)] = []
        if keys.contains(MirrorConfig.history) {
            let isContinued: Bool = !view.image.remote.sources.isEmpty || view.image.history?.recoveries ?? 0 > 0
            values.append((MirrorConfig.history, isContinued ? "\(view.image.history?.id ?? .zero)/" : "/"))
        }
        for index in 0..<topic.partitionCount where keys.contains(MirrorConfig.confirmedStart) {
            let local: LogRemovals = topology.topic(id: topic.id)?.partition(index)?.removals ?? LogRemovals()
            let removals: LogRemovals = view.image.remote.removals(TopicIDPartition(topic: topic.id, partition: index)).merging(local)
            values.append(("\(MirrorConfig.confirmedStart).\(index)", "\(removals.confirmedStart)"))
            if let lost = removals.lost { values.append(("\(MirrorConfig.lostEnd).\(index)", "\(lost.upperBound)")) }
        }
        return values.map { name, value in
            var described = Described()
            (described.name, described.value) = (name, value)
            (described.readOnly, described.configSource) = (true, ConfigSource.default.rawValue)
            return described
        }
    }

    /// Kafka's tools take a listed rate for an active throttle.
    private static func isListed(_ config: Described) -> Bool {
        config.configSource != ConfigSource.default.rawValue
            || !config.name.hasSuffix(".replication.throttled.rate") && config.name != "replica.alter.log.dirs.io.max.bytes.per.second"
    }

    private func describe(_ type: Int8, _ name: String) throws(MetadataError) -> [Described] {
        switch ConfigResource.Kind(rawValue: type) {
        case .topic:
            if let problem = TopicName.problem(name) { throw MetadataError(.invalidTopicException, problem) }
            guard view.image.topicIDs[name] != nil else {
                throw MetadataError(.unknownTopicOrPartition, "")  // Kafka has no words for it.
            }
            return topics(view.image.config(.topic(name)), of: name, inSyncMin: view.image.defaultInSyncMin(ofTopic: name))
        case .broker:
            if name.isEmpty { return configs.dynamicDefaults().map(ofBroker) }
            try checkBroker(name, orEmpty: true)
            return configs.allOfBroker().map(ofBroker)
        case .brokerLogger:
            guard !name.isEmpty else { throw MetadataError(.invalidRequest, "Broker id must not be empty") }
            try checkBroker(name, orEmpty: false)
            return [rootLogger]
        case .clientMetrics:
            guard !name.isEmpty else {
                throw MetadataError(.invalidRequest, "Client metrics subscription name must not be empty")
            }
            return own(.clientMetrics, name) { $0.clientMetrics(name) }
        case .group:
            guard !name.isEmpty else { throw MetadataError(.invalidRequest, "Group name must not be empty") }
            return own(.group, name) { $0.group(name) }
        case nil: throw MetadataError(.invalidRequest, Self.malformed)
        }
    }

    /// Any name has a configuration, and most have nothing of their own: those are described once.
    private func own(_ kind: ConfigResource.Kind, _ name: String, _ resolved: (EffectiveConfigs) -> [ResolvedConfig]) -> [Described] {
        let isCommon = view.image.config(ConfigResource(kind, name)).isEmpty
        if isCommon, let known = common[kind] { return known }
        let found = resolved(configs).map { Self.described($0, $0.value, request) }
        if isCommon { common[kind] = found }
        return found
    }

    /// What Kafka says of every request that it cannot make sense of.
    private static let malformed =
        "This most likely occurs because of a request being malformed by the client library or the message was sent to an "
        + "incompatible broker. See the broker logs for more details."

    private func checkBroker(_ name: String, orEmpty: Bool) throws(MetadataError) {
        let id = view.config.nodeID
        guard let asked = Int32(name) else {
            throw MetadataError(.invalidRequest, "Broker id must be an integer, but it is: \(name)")
        }
        guard asked == id.value else {
            let expected = orEmpty ? "\(id) or empty string," : "\(id)"
            throw MetadataError(
                .invalidRequest, "Unexpected broker id, expected \(expected) but received \(name)")
        }
    }

    private var rootLogger: Described {
        var root = Described(name: RootLogger.name, value: logLevel.rawValue)
        root.configSource = 6  // DYNAMIC_BROKER_LOGGER_CONFIG
        root.configType = ConfigType.string.rawValue
        return root
    }

    /// A broker's configuration has the value that it has under its own name: `log.retention.ms` has none while
    /// `log.retention.hours` says how long.
    private func ofBroker(_ config: ResolvedConfig) -> Described {
        var described = Self.described(config, config.synonyms.first?.value, request)
        described.readOnly = config.isReadOnly
        return described
    }

    private static func described(
        _ config: ResolvedConfig, _ value: String?, _ request: DescribeConfigsRequest
    ) -> Described {
        var described = Described(
            name: config.name, value: config.isSensitive ? nil : value, configSource: config.source.rawValue,
            isSensitive: config.isSensitive, configType: config.type.rawValue,
            documentation: request.includeDocumentation ? config.documentation : nil)
        if request.includeSynonyms {
            described.synonyms = config.synonyms.map { candidate in
                .init(
                    name: candidate.name, value: config.isSensitive ? nil : candidate.value,
                    source: candidate.source.rawValue)
            }
        }
        return described
    }
}
