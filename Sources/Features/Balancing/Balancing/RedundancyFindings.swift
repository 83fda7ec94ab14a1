import Configuration
import CoreProperties
import HashTreeCollections
import Messages
import Metadata
import Vocabulary

/// What `cluster status` says about stored values that keep fewer copies than the defaults would.
struct RedundancyFindings {
    private static let namedMax: Int = 5
    private static let remedy: String = "Unless that is intended, run 'needletail cluster raise-replication'."

    private(set) var all: [DescribeBalanceResponse.BalanceFinding] = []

    init(_ configs: EffectiveConfigs) {
        let image: ClusterImage = configs.image
        let size: Int = image.defaultReplicaCount
        let topics: [(state: TopicState, replicas: Int)] = image.topicsByName.map { topic in
            (topic, image.partitions.states(of: topic.id).lazy.map(\.replicas.count).min() ?? size)
        }
        let small: [String] = topics.filter { topic, replicas in
            replicas < size && configs.replicaTarget(of: topic) ?? 0 < size
        }.map(\.state.name)
        add(
            "few_replicas", small,
            "These topics have fewer than \(size) replicas, so the loss of one broker can stop them or lose records"
        )

        let name: String = TopicProperties.minInSyncReplicas.name
        let minimum: ResolvedConfig = configs.broker(name)
        guard minimum.source != .default, minimum.value.flatMap({ Int(configText: $0) }) == 1 else { return }
        let isStored: Bool = minimum.source != .staticBroker
        let exposed: [String] = topics.filter { topic, replicas in
            replicas >= Redundancy.replicas && image.config(.topic(topic.name))[name] == nil
        }.map(\.state.name)
        add(
            "low_min_isr", exposed,
            "\(isStored ? "The cluster stores" : "The nodes' files set") \(name)=1, so these topics can acknowledge a record that only one disk holds",
            isStored
                ? Self.remedy
                : "Unless that is intended, remove the line from the files, and restart the nodes.")
    }

    private mutating func add(
        _ code: String, _ topics: [String], _ message: String, _ remedy: String = Self.remedy
    ) {
        if topics.isEmpty { return }
        // Users' topics come first.
        let sorted: [String] =
            topics.filter { !TopicName.isInternal($0) } + topics.filter(TopicName.isInternal)
        let rest: String = topics.count > Self.namedMax ? " and \(topics.count - Self.namedMax) more" : ""
        let names: String = sorted.prefix(Self.namedMax).joined(separator: ", ")
        all.append(
            .init(code: code, message: "\(message): \(names)\(rest).", remedy: remedy, isProblem: false))
    }
}
