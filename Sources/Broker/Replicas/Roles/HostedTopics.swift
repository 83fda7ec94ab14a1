import BrokerRuntime
import Partitions
package import Vocabulary

/// The topics that this broker has set up, and the queue of those that differ from the metadata.
package final class HostedTopics {
    private let loop: ControlEnvironment
    package private(set) var all: [TopicID: RunningTopic] = [:]
    private var queue: ReconcileQueue = ReconcileQueue()
    private var cachingChanges: [TopicID] = []

    package init(loop: ControlEnvironment) { self.loop = loop }

    package subscript(id: TopicID) -> RunningTopic? { all[id] }

    /// Returns the topic, after adding it without partitions if it is new.
    func topic(_ id: TopicID, named name: String, config: TopicConfig) -> RunningTopic {
        if let known = all[id] { return known }
        let topic = RunningTopic(name: name, id: id, config: config)
        all[id] = topic
        if config.writeCaching { cachingChanges.append(id) }
        return topic
    }

    func configure(_ topic: RunningTopic, with config: TopicConfig) {
        if topic.config.writeCaching != config.writeCaching { cachingChanges.append(topic.id) }
        topic.config = config
    }

    func remove(_ topic: RunningTopic) {
        all[topic.id] = nil
        if topic.config.writeCaching { cachingChanges.append(topic.id) }
    }

    /// The topics that have begun or ceased to cache writes since the last call.
    func takeCachingChanges() -> [TopicID] { exchange(&cachingChanges, with: []) }

    // MARK: - What the data loops see

    /// Publishes the topics that have changed since they were last published, in one update.
    func publish(_ topics: [RunningTopic]) {
        let changed = topics.filter { topic in
            guard let old = topic.published else { return true }
            return topic.isStale || old.config != topic.config
                || old.partitions.count != topic.partitions.count
        }
        if changed.isEmpty { return }
        let versions = changed.map {
            Topic(name: $0.name, id: $0.id, config: $0.config, partitions: $0.partitions)
        }
        for (topic, version) in zip(changed, versions) {
            (topic.published, topic.isStale) = (version, false)
            loop.schedule.topicChanged(topic.id, topic.config)
        }
        loop.broker.topology.update { for version in versions { $0.insert(version) } }
    }

    func unpublish(_ topic: RunningTopic) {
        guard let published = topic.published.take() else { return }
        loop.broker.topology.update { $0.remove(published) }
        loop.schedule.topicRemoved(topic.id)
    }

    // MARK: - The reconciler's queue

    /// The next topic to reconcile, and its partitions that have changed since the last call. Nil partitions: all.
    func takeNextChanged() -> (id: TopicID, partitions: [Int32]?)? {
        guard let id = queue.first else { return nil }
        return (id, queue.takePartitions(of: id))
    }
    var hasChanges: Bool { !queue.isEmpty }

    func markChanged(_ id: TopicID) { queue.add(id) }
    func markChanged(_ id: TopicID, partition: Int32) { queue.add(id, partitions: [partition]) }
    func markChanged(_ id: TopicID, partitions: [Int32]) { queue.add(id, partitions: partitions) }
    /// The topic's directory operations have ended.
    func markReady(_ id: TopicID) { queue.addAgain(id) }
    func dequeueChanged() { queue.removeFirst() }

    func isSettled(_ id: TopicID) -> Bool { !queue.contains(id) && all[id]?.ordersLeft ?? 0 == 0 }
}
