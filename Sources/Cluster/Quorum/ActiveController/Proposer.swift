import BrokerRuntime
import Consensus
import Controller
import Coordination
package import Metadata
import MetadataLog
import Peers
import Vocabulary

/// Collects the entries that the controller decides in a turn, and holds each response until it is safe to send.
package final class Proposer {
    private typealias Response = (requester: Asker, outcome: PeerAnswer.Outcome, index: Offset)

    let context: ControllerContext
    private let term: LeaderEpoch
    private var proposals: Proposals = Proposals()
    /// In the order of their indexes.
    private var awaitingApply: Queue<Response> = Queue()
    /// By the id of the Raft read that confirms the leadership.
    private var awaitingRead: [UInt64: Response] = [:]

    init(_ context: ControllerContext) {
        self.context = context
        term = context.replica.term
    }

    private var state: ClusterState { context.state }
    private var replica: LogReplica { context.replica }

    /// Any step of the replica can end the leadership, including `flush` on a full disk.
    var isLeading: Bool { term == replica.term && replica.isLeading }
    var nextOffset: Offset { replica.endOffset + Int64(proposals.count) }
    /// The offset plus one, since 0 stands for none, plus the zxids that imports have skipped.
    var nextZxid: Int64 { nextOffset.value + 1 + state.coordination.decidedZxidShift }

    /// Later entries need not be committed atomically with earlier ones.
    func beginCommand() { proposals.beginCommand() }

    /// A resulting transaction must be proposed next, because it has the next zxid.
    func decide(_ command: CoordinationCommand) -> CoordinationDecision {
        state.coordination.decide(command, zxid: nextZxid, at: context.turn.now.timestamp)
    }

    @discardableResult
    func proposeIfAccepted(_ command: CoordinationCommand) -> Bool {
        guard case .commit(let transaction, _) = decide(command) else { return false }
        propose(transaction)
        return true
    }

    func propose(_ transaction: CoordinationTransaction? = nil, records: [MetadataRecord] = []) {
        if !records.isEmpty { state.metadata.replay(records, at: nextOffset) }
        add(.transaction(QuorumTransaction(coordination: transaction, metadata: records)))
    }

    package func propose(inBatches records: [MetadataRecord], of size: Int) {
        for start in stride(from: 0, to: records.count, by: size) {
            beginCommand()
            propose(records: Array(records[start..<min(start + size, records.count)]))
        }
    }

    /// Raft requires a voter set to be the last entry of an append.
    func proposeVoters(_ voters: VoterSet) {
        flush()
        guard isLeading else { return }
        beginCommand()
        add(.voters(voters))
        flush()
    }

    private func add(_ entry: QuorumEntry) {
        invariant(isLeading, "only the leader may propose entries")
        proposals.add(entry, at: context.turn.now.timestamp)
    }

    func flush() { if isLeading, proposals.count > 0 { replica.append(proposals.takeBatches()) } }

    // MARK: - Responses

    var waiting: [Asker] {
        (awaitingApply.elements + awaitingRead.sorted { $0.key < $1.key }.map(\.value)).map(\.requester)
    }

    /// Responds once everything proposed so far is committed and applied.
    func respondWhenApplied(to requester: Asker, _ outcome: PeerAnswer.Outcome) {
        if !requester.isNobody { awaitingApply.append((requester, outcome, nextOffset)) }
    }

    /// For an outcome without an entry of its own. The state that it was read from must be committed, and no other
    /// leader may have been elected meanwhile (Raft thesis §6.4).
    func respondWhenConfirmed(to requester: Asker, _ outcome: PeerAnswer.Outcome) {
        if nextOffset > replica.raft.committed { return respondWhenApplied(to: requester, outcome) }
        if !requester.isNobody { respondAfterRead(to: requester, outcome, index: nextOffset) }
    }

    func refuse(_ requester: Asker, _ code: ErrorCode, _ message: String) {
        respondWhenConfirmed(to: requester, .quorum(.refused(code, message)))
    }

    func respondAfterRead(to requester: Asker, _ outcome: PeerAnswer.Outcome, index: Offset) {
        let id = context.makeReadID()
        awaitingRead[id] = (requester, outcome, index)
        replica.step(.readRequested(id: id))
    }

    /// - Parameter index: nil if Raft refused the read.
    func readEnded(_ id: UInt64, at index: Offset?) {
        guard let read = awaitingRead.removeValue(forKey: id) else { return }
        guard let index else { return context.respond(to: read.requester, .notLeader) }
        context.respond(to: read.requester, read.outcome, index: max(index, read.index))
    }

    func releaseAppliedResponses() {
        while let ready = awaitingApply.popFirst(if: { $0.index <= state.applied }) {
            context.respond(to: ready.requester, ready.outcome, index: ready.index)
        }
    }
}
