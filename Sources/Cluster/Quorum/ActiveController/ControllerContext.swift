import BrokerRuntime
import Consensus
import Controller
import Metadata
import MetadataLog
import Peers
import Vocabulary

/// What the active controllers of all terms share on this node. Everything else ends with its term.
final class ControllerContext {
    /// Rate limits that a re-election does not lift.
    struct Pacing {
        var nextControllerZnodeAttempt: Instant = Instant(nanoseconds: 0)
        var nextGrowthCheck: Instant = Instant(nanoseconds: 0)
        var nextSilentVoterCheck: Instant = Instant(nanoseconds: 0)
    }

    let config: BrokerConfig
    let clusterID: String
    /// From `format --add-scram`, for the first transaction of a new cluster.
    let bootstrapUsers: [ScramUserCredential]
    let state: ClusterState
    let replica: LogReplica
    let turn: LoopTurn
    let endpointChecks: EndpointChecks
    var pacing: Pacing = Pacing()
    private(set) var absences: NodeAbsences = NodeAbsences()

    private var nextObservation: Instant = Instant(nanoseconds: 0)
    private var responses: Queue<(Asker, PeerAnswer)> = Queue()
    private var lastReadID: UInt64 = 0

    init(
        _ broker: Broker, bootstrapUsers: [ScramUserCredential], _ state: ClusterState, _ replica: LogReplica
    ) {
        (config, clusterID, turn) = (broker.config, broker.clusterID, replica.turn)
        self.bootstrapUsers = bootstrapUsers
        endpointChecks = EndpointChecks(turn: replica.turn)
        self.state = state
        self.replica = replica
    }

    /// Also while this node does not lead.
    func observeAbsences() {
        guard turn.now.instant >= nextObservation else { return }
        nextObservation = turn.now.instant.adding(milliseconds: 250)
        absences.observe(
            state.metadata.committed, voters: replica.voters.keys.map(\.id), at: turn.now.instant)
    }

    /// - Parameter index: how far the requester's node must apply the log first. By default, as far as this node.
    func respond(to requester: Asker, _ outcome: PeerAnswer.Outcome, index: Offset? = nil) {
        responses.append((requester, PeerAnswer(outcome, index: index ?? state.applied)))
    }

    func takeResponse() -> (Asker, PeerAnswer)? { responses.popFirst() }

    /// Unique across terms, because Raft may report on a read after its term has ended.
    func makeReadID() -> UInt64 {
        lastReadID += 1
        return lastReadID
    }
}

/// One job of the active controller.
protocol ControllerPart: AnyObject {
    var proposer: Proposer { get }
}

extension ControllerPart {
    var context: ControllerContext { proposer.context }
    var config: BrokerConfig { context.config }
    var state: ClusterState { context.state }
    var replica: LogReplica { context.replica }
    var turn: LoopTurn { context.turn }
    var now: Instant { turn.now.instant }
}
