import BrokerRuntime
import Metadata
import Peers
import Vocabulary

/// Operators' leadership transfers that have no result yet.
///
/// A follower forwards the request to the leader, and usually sees the new term before the response arrives. It
/// then abandons the request, so the result has to be read from the leader that emerges.
struct PendingTransfers {
    private struct Transfer {
        let id: UInt64
        /// The leader that has the request.
        var source: BrokerID?
        let target: BrokerID?
        /// Set once the request was abandoned.
        var deadline: Instant?
    }

    /// Longer than an election takes.
    private static let electionMs: Int64 = 5000
    private var transfers: [Transfer] = []

    var nextDeadline: Instant? { transfers.compactMap(\.deadline).min() }

    mutating func begin(_ id: UInt64, from leader: BrokerID?, to target: BrokerID?) {
        transfers.append(Transfer(id: id, source: leader, target: target))
    }

    /// A request that is not abandoned at a leader change was waiting for a leader, and goes to this one.
    mutating func noteLeader(_ leader: BrokerID) {
        for index in transfers.indices where transfers[index].deadline == nil {
            transfers[index].source = leader
        }
    }

    /// - Returns: the result for the operator, or nil if `takeResult` will have it later.
    mutating func end(_ id: UInt64, _ outcome: PeerAnswer.Outcome, at now: Instant) -> AdminDesk.Outcome? {
        guard let index = transfers.firstIndex(where: { $0.id == id }) else { return nil }
        var transfer = transfers.remove(at: index)
        switch outcome {
        case .quorum(.done): return Self.done
        case .quorum(.refused(_, let message)): return .failure(AdminRefusal(message))
        default:
            guard transfer.source != nil else { return Self.noLeader }
            transfer.deadline = now.adding(milliseconds: Self.electionMs)
            transfers.append(transfer)
            return nil
        }
    }

    /// The next abandoned transfer for which a new leader is known, or whose wait is over.
    mutating func takeResult(leader: BrokerID?, at now: Instant) -> (id: UInt64, result: AdminDesk.Outcome)? {
        let index = transfers.firstIndex { transfer in
            guard let deadline = transfer.deadline else { return false }
            return deadline <= now || leader != nil && leader != transfer.source
        }
        guard let index else { return nil }
        let transfer = transfers.remove(at: index)
        guard let leader else { return (transfer.id, Self.noLeader) }
        let isDone = transfer.target.map { $0 == leader } ?? (leader != transfer.source)
        let refusal = AdminRefusal("The transfer did not complete; broker \(leader) is the quorum leader.")
        return (transfer.id, isDone ? Self.done : .failure(refusal))
    }

    private static let done = AdminDesk.Outcome.success("Done.")
    private static let noLeader = AdminDesk.Outcome.failure(AdminRefusal(QuorumNews.noLeader.message))
}
