import CommitLog
import Metadata
import Partitions
import Ports
import Vocabulary

/// Partitions that a full disk kept from coming up. They are tried again once it has room (`watchDisks` puts their topics in the
/// reconciler's queue).
extension ControlLoop {
    /// A partition's log could not be made or opened.
    ///
    /// - Parameter recovery: where the next try begins to recover the log; nil when it is to be made.
    func noteFailure(
        _ error: LogError, of index: Int32, _ topic: TopicID, _ disk: BrokerDisk, recovery: RecoveryStart?
    ) {
        guard case .disk(let error) = error, Self.isFailureOfDisk(error) else { return }
        if error.reason == .tooManyOpenFiles { awaitsDescriptors = true }
        if error.isResourceShortage { awaitingSpace[topic, default: [:]].updateValue(recovery, forKey: index) }
        failed(disk, error)
    }

    /// The first of the topic's partitions that waits for room on a disk that has some now.
    func nextWithRoom(of topic: RunningTopic) -> Int32? {
        if awaitsDescriptors { return nil }
        return awaitingSpace[topic.id]?.keys
            .filter { index in
                guard let standing = topic.partitions[Int(index)]?.disk.standing else { return false }
                return standing == .open || standing == .throttled
            }
            .min()
    }

    /// Has the log made or opened that there was no room for.
    func bringUpAgain(_ index: Int32, of topic: inout RunningTopic) {
        guard let old = topic.partitions[Int(index)], let directory = directories.index(of: old.disk) else {
            invariantFailed("\(topic.name)-\(index) is not hosted on this broker")
        }
        guard let recovery = awaitingSpace[topic.id]?.removeValue(forKey: index) else {
            invariantFailed("\(old.id) is not waiting for disk space")
        }
        if awaitingSpace[topic.id]?.isEmpty ?? false { awaitingSpace[topic.id] = nil }
        let config = topic.config.log
        orderLog(recovery.map { .open(config, $0) } ?? .make(config), of: index, &topic, in: directory)
    }
}
