import Partitions
import Vocabulary

/// Answers to DeleteRecords that wait for the followers: until they have deleted as much, another leader could bring it back.
struct DeletionWaits {
    struct Wait {
        let targets: [(partition: Partition, start: Offset)]
        let deadline: Instant
        /// Is given those that are not known to be done, by their places.
        let finish: ([(place: Int, error: ErrorCode)]) -> Void
    }

    /// A request that has not begun: the records that it deletes are acknowledged but still above the high watermark.
    struct SyncWait {
        /// Each waits for an fsync, or for the followers of a new leader.
        var pending: [(partition: TopicPartition, isPending: () -> Bool)]
        let deadline: Instant
        /// Receives the partitions that are still pending at the deadline.
        let resume: ([TopicPartition]) -> Void
    }

    private var waits: [Wait] = []
    private var syncWaits: [SyncWait] = []
    private static let lookEveryMs: Int64 = 5

    func nextLook(_ now: Instant) -> Instant? { waits.isEmpty && syncWaits.isEmpty ? nil : now.adding(milliseconds: Self.lookEveryMs) }

    mutating func add(_ wait: Wait) { waits.append(wait) }
    mutating func add(_ wait: SyncWait) { syncWaits.append(wait) }

    mutating func takeResumable(at now: Instant) -> [SyncWait] {
        if syncWaits.isEmpty { return [] }
        for index in syncWaits.indices { syncWaits[index].pending.removeAll { !$0.isPending() } }
        func isOver(_ wait: SyncWait) -> Bool { wait.pending.isEmpty || now >= wait.deadline }
        defer { syncWaits.removeAll(where: isOver) }
        return syncWaits.filter(isOver)
    }

    /// Those that are through, or late, and the places of what is.
    mutating func takeEnded(at now: Instant) -> [(wait: Wait, errors: [(place: Int, error: ErrorCode)])] {
        if waits.isEmpty { return [] }
        var ended: [(Wait, [(place: Int, error: ErrorCode)])] = []
        waits.removeAll { wait in
            let errors: [(place: Int, error: ErrorCode)] = wait.targets.enumerated().compactMap { place, target in
                switch target.partition.haveAllDeleted(below: target.start) {
                case true?: nil
                case false?: (place, .requestTimedOut)
                case nil: (place, .notLeaderOrFollower)
                }
            }
            if errors.contains(where: { $0.error == .requestTimedOut }), now < wait.deadline { return false }
            ended.append((wait, errors))
            return true
        }
        return ended
    }
}
