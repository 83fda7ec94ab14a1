import Partitions
import Vocabulary

/// Replicas whose logs have just been created, and which wait for their first fsync and their first fetch.
///
/// While many more logs are being created, both are put off. One sync of the file system then covers a whole
/// batch, and followers do not poll a leader that is still creating the topic.
struct NewReplicas {
    static let syncBatchSize: Int = 2048
    /// A disk that hangs must not hold back the replicas on the others.
    private static let stallMs: Int64 = 1000

    private var unsynced: [Partition] = []
    private var unfetched: [TopicID: [Partition]] = [:]
    /// When everything is due, unless another log is created before.
    private(set) var deadline: Instant?

    mutating func add(_ partition: Partition, at now: Instant) {
        unsynced.append(partition)
        unfetched[partition.topicID, default: []].append(partition)
        deadline = now.adding(milliseconds: Self.stallMs)
    }

    /// - Parameter isBusy: more logs are about to be created.
    /// - Parameter isStarting: many of the topic's logs are still missing.
    mutating func takeDue(at now: Instant, isBusy: Bool, isStarting: (TopicID) -> Bool) -> (
        sync: [Partition], fetch: [Partition]
    ) {
        guard let deadline else { return ([], []) }
        let isOver = !isBusy || now >= deadline
        var sync: [Partition] = []
        if isOver || unsynced.count >= Self.syncBatchSize { swap(&sync, &unsynced) }
        let ready = unfetched.keys.filter { isOver || !isStarting($0) }.sorted()
        let fetch = ready.flatMap { unfetched.removeValue(forKey: $0) ?? [] }
        if unsynced.isEmpty, unfetched.isEmpty { self.deadline = nil }
        return (sync, fetch)
    }
}
