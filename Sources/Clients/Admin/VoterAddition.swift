package import Messages
package import Vocabulary

/// Decides the next step of `cluster add-voter` from successive descriptions of the quorum.
package struct VoterAddition {
    package enum Step: Equatable {
        case done
        case add(directory: UUID128)
        /// The broker runs on a new disk and replaces its old voter by itself.
        case awaitReplacement
        case awaitConnection
    }

    private let id: Int32
    private let directory: UUID128?
    /// The leader's clock in the first description.
    private var startedAt: Int64?

    /// - Parameter directory: nil selects the directory that the broker runs on.
    package init(of id: Int32, directory: UUID128?) {
        self.id = id
        self.directory = directory
    }

    package mutating func step(_ quorum: DescribeQuorumResponse.PartitionData) -> Step {
        let start = startedAt ?? quorum.currentVoters.map(\.lastFetchTimestamp).max() ?? -1
        startedAt = start
        // The leader still lists a replica that has just died, so only newer contact counts. Its timestamps are
        // converted from another clock and may differ by a millisecond between descriptions.
        let running = quorum.latestReplica(of: id).flatMap {
            id == quorum.leaderId || $0.lastFetchTimestamp > start + 1 ? $0.replicaDirectoryId : nil
        }
        guard let wanted = directory ?? running else { return .awaitConnection }
        guard let voter = quorum.voter(id) else { return .add(directory: wanted) }
        if voter.replicaDirectoryId == wanted { return .done }
        return running == wanted ? .awaitReplacement : .awaitConnection
    }
}

extension DescribeQuorumResponse.PartitionData {
    package func voter(_ id: Int32) -> DescribeQuorumResponse.ReplicaState? {
        currentVoters.first { $0.replicaId == id }
    }

    /// A broker whose disk was replaced is listed once per directory; this is the entry with the latest contact.
    func latestReplica(of id: Int32) -> DescribeQuorumResponse.ReplicaState? {
        (currentVoters + observers).filter { $0.replicaId == id }.max {
            $0.lastFetchTimestamp < $1.lastFetchTimestamp
        }
    }
}
