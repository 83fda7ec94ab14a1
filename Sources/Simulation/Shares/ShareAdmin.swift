import HashTreeCollections
import Messages
import Metadata
import Partitions
import Vocabulary

/// Sets up the topics and groups, moves their leaders and the share coordinator, and finally watches the lag.
final class ShareAdmin: ClientDriver {
    /// In the order of the logs. Nil until every broker knows the topics and the groups' settings.
    private(set) var topicIDs: [TopicID]?
    private unowned let cluster: Cluster
    private let options: ShareOptions
    private let logs: [TaskLog]
    private let admin: TopicAdmin
    private let coordinators: [CoordinatorConnection]
    private var deadLetterTopicAt = Instant(nanoseconds: 0)
    private var watchesLag = false
    /// By group and topic.
    private var counts: [String: [String: QueueChecker.Counts]] = [:]

    private var world: World { cluster.world }

    init(logs: [TaskLog], cluster: Cluster, options: ShareOptions) {
        (self.logs, self.cluster, self.options) = (logs, cluster, options)
        admin = TopicAdmin(cluster: cluster, replicas: options.replicas)
        coordinators = options.groups.map { CoordinatorConnection(.group, key: $0.name) }
    }

    var pauseMs: Int { topicIDs == nil ? 30 : watchesLag ? 100 : options.adminPauseMs }

    func watchLag() { watchesLag = true }

    func latestCounts(of queue: QueueChecker) -> QueueChecker.Counts? {
        counts[queue.group]?[queue.log.topicName]
    }

    func act(as client: KafkaClient) {
        let servers = client.servers.filter(client.isConnected)
        guard let server = servers.randomElement(using: &world.workload) else { return }
        let deadLetters = ShareOptions.deadLetterTopic
        let isDue = topicIDs == nil ? options.deadLetterDelayMs == 0 : world.now >= deadLetterTopicAt
        if isDue, cluster.state(of: deadLetters) == nil {
            return admin.create(deadLetters, configs: options.deadLetterConfigs, client, at: server)
        }
        if topicIDs == nil { return setUp(client, at: server) }
        if watchesLag || world.workload.once(in: 8) {
            return describe(world.random(0...options.groupCount - 1), client)
        }
        if !client.isSteady { disturb(client, at: server) }
    }

    private func setUp(_ client: KafkaClient, at server: HostID) {
        guard let image = cluster.newestImage else { return }
        if let topic = options.topics.first(where: { image.topicIDs[$0.name] == nil }) {
            return admin.create(topic.name, configs: options.configs(of: topic), client, at: server)
        }
        func knowsGroups(_ image: ClusterImage) -> Bool {
            options.groups.allSatisfy {
                image.config(ConfigResource(.group, $0.name))["share.isolation.level"] != nil
            }
        }
        guard knowsGroups(image) else {
            return client.ask(groupConfigs, version: 1, at: server, patienceMs: 1500) { _ in }
        }
        // A leader with older metadata would apply the default settings.
        guard cluster.brokerNodes.allSatisfy({ $0.topology.map { knowsGroups($0.image) } ?? false }) else {
            return
        }
        topicIDs = logs.map { image.topicIDs[$0.topicName]! }
        deadLetterTopicAt = world.now.adding(milliseconds: options.deadLetterDelayMs)
    }

    private var groupConfigs: IncrementalAlterConfigsRequest {
        var request = IncrementalAlterConfigsRequest()
        request.resources = options.groups.map { name, rules in
            var resource = IncrementalAlterConfigsRequest.AlterConfigsResource()
            (resource.resourceType, resource.resourceName) = (ConfigResource.Kind.group.rawValue, name)
            resource.configs = rules.configs.map { name, value in
                var config = IncrementalAlterConfigsRequest.AlterableConfig()
                (config.name, config.value) = (name, value)
                return config
            }
            return resource
        }
        return request
    }

    private func disturb(_ client: KafkaClient, at server: HostID) {
        let names = logs.map(\.topicName) + [ShareOptions.deadLetterTopic, TopicName.shareGroupState]
        let name = names.randomElement(using: &world.workload)!
        switch world.random(0...7) {
        case 0...2: admin.reassign(name, client, at: server)
        case 3...5: admin.electPreferredLeader(of: name, client, at: server)
        case 6: admin.moveLog(of: name, client, at: server)
        default:
            guard let log = logs.first(where: { $0.topic == .expiring }) else { return }
            let offset = max(0, log.endOffset - Int64(world.random(0...20)))
            admin.deleteRecords(of: log.topicName, before: offset, client) { _ in }
        }
    }

    private func describe(_ index: Int, _ client: KafkaClient) {
        let name = options.groups[index].name
        var group = DescribeShareGroupOffsetsRequest.DescribeShareGroupOffsetsRequestGroup()
        (group.groupId, group.topics) = (name, nil)
        var request = DescribeShareGroupOffsetsRequest()
        (request.groups, request.includeCounts) = ([group], true)
        coordinators[index].ask(request, version: 1, client) { [self, watchesLag] response in
            guard let result = response.groups.first, result.errorCode == 0 else {
                return coordinators[index].forget()
            }
            guard watchesLag else { return }
            for topic in result.topics {
                // The lag is unknown while the partition's leader does not respond.
                guard let partition = topic.partitions.first, partition.lag >= 0 else { continue }
                counts[name, default: [:]][topic.topicName] = partition
            }
        }
    }
}
