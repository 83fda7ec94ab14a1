import BrokerRuntime
import Consensus
import Controller
import Metadata
import MetadataLog
import Peers
import Vocabulary

/// Queues metadata commands, and decides a limited number in each turn.
final class MetadataCommands: ControllerPart {
    /// Approximate limit per turn, because heartbeats wait for the turn to end.
    private static let itemsMax: Int = 1000
    /// In multiples of `leader.election.wait.ms`. A broker whose disk hangs keeps its session.
    private static let recoveryWaitFactor: Int64 = 60
    /// How long a new controller lets the creation of topics wait for voters that have never registered.
    private static let registrationWaitMs: Int64 = 5000

    let proposer: Proposer
    private var commands: Queue<(command: MetadataCommand, requester: Asker)> = Queue()
    /// By the session of a fenced broker: when elections stop waiting for it.
    private var recoveryDeadlines: [Int64: Instant] = [:]

    /// Creations that wait for the voters of a new cluster, because without them a topic would get too few replicas.
    private var creations: [(command: MetadataCommand, requester: Asker)] = []
    private let registrationDeadline: Instant

    init(_ proposer: Proposer) {
        self.proposer = proposer
        registrationDeadline = proposer.context.turn.now.instant.adding(milliseconds: Self.registrationWaitMs)
    }

    var isEmpty: Bool { commands.isEmpty }
    var waiting: [Asker] { commands.elements.map(\.requester) + creations.map(\.requester) }

    func enqueue(_ command: MetadataCommand, for requester: Asker) { commands.append((command, requester)) }

    func advance() {
        if !creations.isEmpty, !awaitsVoters {
            for creation in exchange(&creations, with: []) { commands.append(creation) }
        }
        var items = 0
        while items < Self.itemsMax, let (command, requester) = commands.popFirst() {
            if command.createsTopics, awaitsVoters {
                creations.append((command, requester))
                continue
            }
            proposer.beginCommand()
            items += max(command.itemCount, decide(command, for: requester))
        }
    }

    private var awaitsVoters: Bool {
        now < registrationDeadline && replica.voters.keys.contains { state.metadata.image.node($0.id) == nil }
    }

    /// - Returns: the number of records proposed.
    private func decide(_ command: MetadataCommand, for requester: Asker) -> Int {
        let outcome: MetadataOutcome
        var count = 0
        if case .reportLogs(let id, let epoch, let reports) = command {
            noteStartingBrokers()
            state.metadata.collect(
                reports, from: id, epoch: epoch, at: now, waitMs: config.quorum.electionWaitMs)
        }
        do throws(MetadataError) {
            // Nothing would fence it again.
            if case .unfenceBroker(let id, _) = command, state.session(of: id) == nil {
                throw MetadataError(.staleBrokerEpoch, "The session of broker \(id) has ended.")
            }
            let decision = try state.metadata.decide(command, at: turn.now.timestamp)
            ElectionLog(image: state.metadata.image, turn: turn).write(decision.records, after: command)
            proposer.propose(
                inBatches: decision.records,
                of: decision.isAtomic ? max(1, decision.records.count) : Controller.recordsPerBatchMax)
            outcome = .success(decision.reply)
            count = decision.records.count
        } catch {
            outcome = .failure(error)
        }
        // Even a failure may depend on records that are not committed yet.
        proposer.respondWhenConfirmed(to: requester, .metadata(outcome))
        return count
    }

    private func noteStartingBrokers() {
        let known = exchange(&recoveryDeadlines, with: [:])
        let waitMs = Self.recoveryWaitFactor * config.quorum.electionWaitMs
        var starting: [BrokerID] = []
        for broker in state.metadata.image.brokersByID where broker.isFenced {
            guard let session = state.session(of: broker.id) else { continue }
            if known[session] == nil {
                turn.log(
                    .info, "Elections may wait for a broker that is starting.",
                    [("broker.id", "\(broker.id)")])
            }
            let deadline = known[session] ?? now.adding(milliseconds: waitMs)
            recoveryDeadlines[session] = deadline
            if now < deadline { starting.append(broker.id) }
        }
        state.metadata.startingBrokers = starting
    }
}

extension MetadataCommand {
    fileprivate var createsTopics: Bool {
        switch self {
        case .createTopics, .autoCreateTopics: true
        default: false
        }
    }

    /// A client can name thousands of items in one command.
    fileprivate var itemCount: Int {
        switch self {
        case .createTopics(let topics, _): topics.count
        case .autoCreateTopics(let names): names.count
        case .deleteTopics(let topics): topics.count
        case .createPartitions(let topics, _): topics.count
        case .alterConfigs(let changes, _): changes.count
        case .incrementalAlterConfigs(let changes, _): changes.count
        case .reassignPartitions(let moves, _): moves.count
        case .electLeaders(let partitions, _): partitions?.count ?? 1
        case .reportLogs(_, _, let reports): reports.count
        case .security(let command): command.itemCount
        default: 1
        }
    }
}
