import CommitLog
import Partitions
import Ports
import Vocabulary

/// Logs that could not be created or opened for lack of disk space or file descriptors.
package final class DeferredLogs {
    private let topics: HostedTopics
    /// By topic and partition: where recovery begins, or nil if the log must be created.
    private var logs: [TopicID: [Int32: RecoveryStart?]] = [:]
    /// Nothing is retried before the next tick.
    private var lacksDescriptors: Bool = false

    package init(topics: HostedTopics) { self.topics = topics }

    var isEmpty: Bool { logs.isEmpty }

    func add(_ index: Int32, of topic: TopicID, recovery: RecoveryStart?, after error: DiskError) {
        if error.reason == .tooManyOpenFiles { lacksDescriptors = true }
        logs[topic, default: [:]].updateValue(recovery, forKey: index)
    }

    /// The topic's first partition whose disk has space again.
    func nextToRetry(of topic: RunningTopic) -> Int32? {
        if lacksDescriptors { return nil }
        return logs[topic.id]?.keys.filter { index in
            let state = topic.partitions[Int(index)]?.disk.standing
            return state == .open || state == .throttled
        }.min()
    }

    /// - Returns: where the log's recovery begins, if it is to be opened.
    @discardableResult
    func remove(_ index: Int32, of topic: TopicID) -> RecoveryStart? {
        defer { if logs[topic]?.isEmpty == true { logs[topic] = nil } }
        return logs[topic]?.removeValue(forKey: index) ?? nil
    }

    func removeAll(of topic: TopicID) { logs[topic] = nil }

    func spaceBecameAvailable() { for id in logs.keys.sorted() { topics.markChanged(id) } }

    func tick() {
        if lacksDescriptors { spaceBecameAvailable() }
        lacksDescriptors = false
    }
}
