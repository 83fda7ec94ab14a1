import BrokerRuntime
import CommitLog
import Configuration
import CoreProperties
import HashTreeCollections
import Metadata
import Partitions
import Requests
import SchemaConfiguration
import SchemaRegistry
import Vocabulary

/// Creates and protects `_schemas`. Only the first write creates it, so that a restore or a mirror can instead.
final class SchemaTopic {
    private let loop: LoopEnvironment
    private var isPending: Bool = false
    /// Why the last command failed.
    private(set) var problem: String?

    init(loop: LoopEnvironment) { self.loop = loop }

    static func partition(in image: ClusterImage) -> PartitionState? {
        image.topicIDs[TopicName.schemas].flatMap { image.partition($0, 0) }
    }

    /// Why this registry must not write to the existing topic.
    var refusal: RegistryError? {
        guard let config = loop.topology.topic(named: TopicName.schemas)?.config.log else { return nil }
        if config.isMirror {
            return .notPermitted(
                "The registry is read-only while \(TopicName.schemas) is a mirror. Use the source, or promote the mirror."
            )
        }
        // It may be an unrelated topic, whose records compaction would remove.
        return config.cleanupCompact
            ? nil : .unavailable("\(TopicName.schemas) is not compacted; set its cleanup.policy=compact")
    }

    /// Names the last promotion or restore, by which this cluster took the log over from another registry.
    var takeover: String? {
        let image = loop.topology.image
        let config = image.config(.topic(TopicName.schemas))
        let (promoted, restored) = (config[MirrorConfig.promoted], image.remote.sources.last?.history)
        guard promoted != nil || restored != nil, let id = image.topicIDs[TopicName.schemas] else {
            return nil
        }
        // The offset tells the promotions of one topic apart.
        return "takeover/\(id)/\(config[MirrorConfig.endOffsets] ?? "")/\(restored ?? .zero)"
    }

    func protectIfNeeded() {
        guard !loop.topology.image.managesSchemas, loop.topology.topic(named: TopicName.schemas) != nil,
            refusal == nil
        else { return }
        let change = ConfigAlteration(
            resource: .topic(TopicName.schemas), changes: SchemaConfig.topicConfigs.map { ($0, .set, $1) })
        submit(.incrementalAlterConfigs([change], validateOnly: false))
    }

    func prepare() {
        let image = loop.topology.image
        guard image.topicIDs[TopicName.schemas] == nil else { return protectIfNeeded() }
        // The controller adds replicas when more brokers register.
        let factor = min(
            loop.configs[InternalTopicProperties.offsetsTopicReplicationFactor], image.brokers.count)
        let topic = NewTopic(
            name: TopicName.schemas, partitionCount: 1, replicationFactor: Int16(clamping: factor),
            configs: SchemaConfig.topicConfigs.map { ($0, $1) })
        submit(.createTopics([topic], validateOnly: false))
    }

    private func submit(_ command: MetadataCommand) {
        if exchange(&isPending, with: true) { return }
        let callback = LoopCallback<MetadataOutcome>(on: loop.id) { [unowned self] outcome in
            isPending = false
            switch outcome {
            case .failure(let error): problem = error.message
            case .success(.topicsCreated(let results)): problem = results.first?.error?.message
            case .success(.configsAltered(let results)): problem = results.first?.error?.message
            case .success: problem = nil
            }
        }
        loop.post(.control(ControllerCall.command(command, callback)))
    }
}
