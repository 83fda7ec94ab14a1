import BrokerRuntime
import Consensus
import Coordination
import HashTreeCollections
import Metadata
import Vocabulary

/// The leader's part, as long as this broker leads: it decides what is asked, says who is alive, and keeps what it has decided in a
/// row until the turn's end, when that goes to the log.
///
/// Answers come out by `takeAnswer`: when what they rest on is applied here, and it is sure that this broker still leads.
final class Office {
    let config: BrokerConfig
    let clusterID: String
    let state: ClusterState
    let replica: LogReplica
    let turn: LoopTurn

    /// Nil: another leads, or nobody.
    private(set) var term: LeaderEpoch?
    /// All of earlier terms is applied: it may decide.
    private var hasBegun = false
    private var proposals = Proposals()
    private var held = HeldAnswers()
    private var answers = Queue<(asker: Asker, answer: PeerAnswer)>()
    var tracker = SessionTracker()
    var rollCall = RollCall()
    /// Sessions that are to be closed, a few in a turn.
    var closing = Queue<ClosingSession>()
    /// Where the last of them ended: the next are closed once that is applied.
    var closedTo: Offset = 0
    /// The znode of the controller is not tried again before.
    var nextPublication = Instant(nanoseconds: 0)
    /// Commands for the controller, which are decided a few in a turn.
    private var commands = Queue<(command: MetadataCommand, asker: Asker)>()
    /// When it last looked who is alive.
    private var lastLook = Instant(nanoseconds: 0)
    /// When containers and nodes with a time to live are looked at again.
    private var nextSweep = Instant.distantFuture
    private var nextBalance = Instant.distantFuture
    private var nextInternalTopicCheck = Instant(nanoseconds: 0)
    private var nextSilenceCheck: Instant = Instant(nanoseconds: 0)
    private var nextTokenSweep = Instant.distantFuture
    /// From `format --add-scram`, for the first transaction of a new cluster.
    var bootstrapUsers: [ScramUserCredential] = []
    /// What `/zookeeper/config` says, or will.
    var publishedVoters: VoterSet?
    var observers: [ServerLine] = []
    /// Who waits for a change of the voters, and for the leadership to be handed over.
    var voterChange: Asker?
    var transfer: Asker?
    /// The broker to unregister once `voterChange` has removed its vote.
    var unregistering: BrokerID?

    @_optimize(none)
    init(_ config: BrokerConfig, clusterID: String, _ state: ClusterState, _ replica: LogReplica, turn: LoopTurn) {
        self.config = config
        self.clusterID = clusterID
        self.state = state
        self.replica = replica
        self.turn = turn
    }

    // MARK: - In and out

    private var isInOffice: Bool { term == replica.term && replica.isLeading }

    /// It leads, and may decide. Between a loss of the leadership and `leaderChanged` it may not.
    var isServing: Bool { hasBegun && isInOffice }

    /// The replica leads now, or does no more.
    func leaderChanged() {
        if term != nil, !isInOffice { end() }
        if term == nil, replica.isLeading { term = replica.term }
    }

    @_optimize(none)
    private func end() {
        term = nil
        hasBegun = false
        proposals = Proposals()
        tracker = SessionTracker()
        (publishedVoters, observers) = (nil, [])
        state.resign()
        for session in closing.elements { answer(session.asker, .notLeader) }
        for waiting in commands.elements { answer(waiting.asker, .notLeader) }
        (closing, commands, closedTo) = (Queue(), Queue(), 0)
        for lost in held.takeAll() { answer(lost.asker, .notLeader) }
        // Raft has said how they end, unless it began anew.
        for asker in [voterChange, transfer].compactMap({ $0 }) { answer(asker, .notLeader) }
        (voterChange, transfer, unregistering) = (nil, nil, nil)
    }

    /// - Returns: whether all of earlier terms is applied now, so that it begins to decide.
    func beginIfReady() -> Bool {
        guard isInOffice, !hasBegun, state.applied > replica.firstLed else { return false }
        hasBegun = true
        nextSweep = turn.now.instant.adding(milliseconds: config.zookeeper.containerCheckMs)
        planBalance()
        nextTokenSweep = turn.now.instant
        lastLook = turn.now.instant
        // Whoever lives gets a whole timeout to find the new leader.
        tracker = SessionTracker(state.coordination.sessions.values, at: turn.now.instant)
        rollCall.begin(state.metadata.image, at: turn.now.instant)
        observers = QuorumConfig(of: state.coordination).observers
        formatIfNew()
        publishVoters()
        return true
    }

    // MARK: - Time

    /// A loop that did not turn for so long was stopped, or its machine was.
    private var stallMs: Int64 { max(200, min(2000, config.zookeeper.sessionTimeoutMinMs / 4)) }

    /// Does what is due.
    /// - Parameter session: this broker's own.
    func advance(session: Int64?) {
        guard isServing else { return }
        // A leader that did not run could not hear anyone: nobody is dead for that.
        if lastLook.adding(milliseconds: stallMs) < turn.now.instant { tracker.restart(at: turn.now.instant) }
        lastLook = turn.now.instant
        guard !replica.raft.isTransferring else { return }
        for session in tracker.takeExpired(at: turn.now.instant) {
            turn.log(.info, "A session expired.", [("session.id", hex(session))])
            closing.append(ClosingSession(id: session, broker: nil, asker: .nobody))
        }
        closeSessions()
        decideCommands()
        if nextSweep <= turn.now.instant {
            nextSweep = turn.now.instant.adding(milliseconds: config.zookeeper.containerCheckMs)
            sweep()
        }
        if nextBalance <= turn.now.instant {
            planBalance()
            commands.append((.electLeaders(nil, unclean: false), .nobody))
        }
        growInternalTopics()
        removeExpiredTokens()
        if let session { publishController(session) }
        publishVoters()
        advancePastSilentVoters()
    }

    /// Kafka's tools find a stopped voter only by its offset, because Kafka's idle leader writes twice a second (KIP-835).
    /// One empty entry per outage has the same result.
    private func advancePastSilentVoters() {
        let (now, timeoutMs) = (turn.now.instant, config.quorum.electionTimeoutMs)
        guard nextSilenceCheck <= now else { return }
        nextSilenceCheck = now.adding(milliseconds: timeoutMs / 4)
        let voters = replica.raft.replicas.filter(\.isVoter)
        let responding = voters.count { now < $0.lastHeard.adding(milliseconds: timeoutMs / 2) }
        guard responding * 2 > voters.count,
            voters.contains(where: { $0.logEnd == nextOffset && $0.lastHeard.adding(milliseconds: timeoutMs) < now })
        else { return }
        beginCommand()
        propose(facts: [])
    }

    private func growInternalTopics() {
        guard nextInternalTopicCheck <= turn.now.instant else { return }
        nextInternalTopicCheck = turn.now.instant.adding(milliseconds: 1000)
        let records = state.metadata.growInternalTopics()
        if records.isEmpty { return }
        turn.log(.info, "Bringing internal topics to their configured replication.", [("records", "\(records.count)")])
        beginCommand()
        propose(facts: records)
    }

    /// Sets no timer: heartbeats wake the loop often enough, and an expired token is refused even before it is removed.
    private func removeExpiredTokens() {
        guard nextTokenSweep <= turn.now.instant, turn.now.expiryTime > 0 else { return }
        let intervalMs = state.metadata.configs.number("delegation.token.expiry.check.interval.ms")
        nextTokenSweep = turn.now.instant.adding(milliseconds: Int64(min(intervalMs, Int(Int32.max))))
        let records = state.metadata.removeExpiredTokens(at: turn.now.expiryTime)
        if records.isEmpty { return }
        if records.count == Controller.recordsPerBatchMax { nextTokenSweep = turn.now.instant }
        turn.log(.info, "Removing expired delegation tokens.", [("tokens", "\(records.count)")])
        beginCommand()
        propose(facts: records)
    }

    /// Nothing is due while the leadership is handed over: Raft wakes us when that is over.
    var nextWake: Instant? {
        guard isServing, !replica.raft.isTransferring else { return nil }
        if !commands.isEmpty { return turn.now.instant }
        return min(tracker.nextDeadline ?? .distantFuture, nextSweep, nextBalance)
    }

    /// Brokers that were away lead again what they should, by and by.
    private func planBalance() {
        let every = config.quorum.leaderBalanceMs
        nextBalance = every > 0 ? turn.now.instant.adding(milliseconds: every) : .distantFuture
    }

    // MARK: - Deciding

    func decide(_ question: PeerQuestion, for asker: Asker) {
        beginCommand()
        switch question {
        case .coordination(let command): decide(command, for: asker)
        case .metadata(.unregisterBroker(let id)): unregister(id, for: asker)
        case .metadata(let command): enqueue(command, for: asker)
        case .readIndex: holdUntilProved(asker, .fresh)
        case .join(let ask): letIn(ask, for: asker)
        case .quorum(let question): decide(question, for: asker)
        case .heard(let sessions): heard(sessions, for: asker)
        }
    }

    func enqueue(_ command: MetadataCommand, for asker: Asker) { commands.append((command, asker)) }

    /// Items that are decided on in a turn, about: heartbeats wait for its end.
    private static let itemsMax = 1000

    private func decideCommands() {
        var items = 0
        while items < Self.itemsMax, let (command, asker) = commands.popFirst() {
            beginCommand()
            items += max(command.itemCount, decide(command, for: asker))
        }
    }

    /// - Returns: how many records came of it.
    private func decide(_ command: MetadataCommand, for asker: Asker) -> Int {
        let outcome: MetadataOutcome
        var count = 0
        if case .reportLogs(let id, let epoch, let reports) = command {
            state.metadata.collect(reports, from: id, epoch: epoch, at: turn.now.instant, waitMs: config.quorum.electionWaitMs)
        }
        do throws(MetadataError) {
            // Nothing would fence it again.
            if case .unfenceBroker(let id, _) = command, brokerSession(id) == nil {
                throw MetadataError(.staleBrokerEpoch, "The session of broker \(id) has ended.")
            }
            let decision = try state.metadata.decide(command, at: turn.now.timestamp)
            logElections(decision.records, after: command)
            propose(inBatches: decision.records, of: decision.isAtomic ? max(1, decision.records.count) : Controller.recordsPerBatchMax)
            outcome = .success(decision.reply)
            count = decision.records.count
        } catch {
            outcome = .failure(error)
        }
        // What was decided may rest on records that are not committed yet: it waits for all there are.
        holdUntilProved(asker, .metadata(outcome))
        return count
    }

    /// Warns of unclean elections, and of the elections on evidence that mean that a replica lost data.
    private func logElections(_ records: [MetadataRecord], after command: MetadataCommand) {
        let image = state.metadata.image
        let notable = records.compactMap { record -> (TopicIDPartition, BrokerID, String)? in
            guard case .partitionChanged(let key, let change) = record, let leader = change.leader, let old = image.partitions[key]
            else { return nil }
            if change.isUncleanElection { return (key, leader, "Unclean leader election; committed records may be lost. So may transaction markers, which can change a transaction's outcome.") }
            guard case .reportLogs = command else { return nil }
            if leader == .none { return (key, old.leader, "Demoted a leader that lacks committed records.") }
            return old.eligibleLeaders.contains(leader) ? nil : (key, leader, "Elected the most complete replica from outside the ELR.")
        }
        for (key, id, message) in notable.prefix(20) {
            turn.log(
                .warning, message,
                [("topic", image.topic(key.topic)?.name ?? ""), ("partition", "\(key.partition)"), ("broker.id", "\(id)")])
        }
    }

    // MARK: - Proposing

    /// The offset that the next entry proposed gets.
    var nextOffset: Offset { replica.endOffset + Int64(proposals.count) }
    /// The next entry's zxid: its offset and one, since 0 stands for none, plus what imports have skipped.
    var nextZxid: Int64 { nextOffset.value + 1 + state.coordination.decidedZxidShift }

    /// What is proposed from here on need not be committed together with what was before.
    func beginCommand() { proposals.beginCommand() }

    func propose(_ entry: QuorumEntry) {
        invariant(isInOffice, "only the leader may propose entries")
        proposals.add(entry, at: turn.now.timestamp)
    }

    func propose(_ transaction: CoordinationTransaction) {
        propose(.transaction(QuorumTransaction(coordination: transaction)))
    }

    func propose(facts: [MetadataRecord], with transaction: CoordinationTransaction? = nil) {
        if !facts.isEmpty { state.metadata.replay(facts, at: nextOffset) }
        propose(.transaction(QuorumTransaction(coordination: transaction, metadata: facts)))
    }

    func propose(inBatches records: [MetadataRecord], of size: Int) {
        for start in stride(from: 0, to: records.count, by: size) {
            beginCommand()
            propose(facts: Array(records[start..<min(start + size, records.count)]))
        }
    }

    /// Puts what was decided in the log.
    func flush() { if isInOffice, proposals.count > 0 { replica.append(proposals.takeBatches()) } }

    /// The last thing decided is this change of the voters, which Raft wants.
    func proposeVoters(_ voters: VoterSet) {
        guard isInOffice else { return }
        flush()
        guard isInOffice else { return }  // There was no room.
        beginCommand()
        propose(.voters(voters))
        flush()
    }

    // MARK: - Answers

    private func answer(_ asker: Asker, _ outcome: PeerAnswer.Outcome, index: Offset) {
        answers.append((asker, PeerAnswer(outcome, index: index)))
    }

    /// For what rests on nothing in the log.
    func answer(_ asker: Asker, _ outcome: PeerAnswer.Outcome) { answer(asker, outcome, index: state.applied) }

    /// Answers once what is decided so far is committed and applied.
    func holdUntilApplied(_ asker: Asker, _ outcome: PeerAnswer.Outcome) {
        if asker.isNobody { return }
        held.holdUntilApplied(HeldAnswers.Held(asker: asker, outcome: outcome, index: nextOffset))
    }

    /// Answers with what no record stands for. What it rests on must be committed, and it must be sure that nobody else has come to
    /// lead meanwhile (thesis §6.4).
    func holdUntilProved(_ asker: Asker, _ outcome: PeerAnswer.Outcome) {
        if nextOffset > replica.raft.committed { return holdUntilApplied(asker, outcome) }
        if !asker.isNobody { prove(HeldAnswers.Held(asker: asker, outcome: outcome, index: nextOffset)) }
    }

    private func prove(_ answer: HeldAnswers.Held) { replica.step(.readRequested(id: held.holdUntilProved(answer))) }

    func proved(_ id: UInt64, _ index: Offset) {
        if let read = held.takeProved(id) { answer(read.asker, read.outcome, index: max(index, read.index)) }
    }

    func refused(_ id: UInt64) {
        if let read = held.takeProved(id) { answer(read.asker, .notLeader) }
    }

    /// More is applied: answers may have waited for that.
    func stateMoved() {
        while let ready = held.takeApplied(below: state.applied) { answer(ready.asker, ready.outcome, index: ready.index) }
    }

    func takeAnswer() -> (asker: Asker, answer: PeerAnswer)? { answers.popFirst() }

    /// The answer waits for a proof that we led when they were heard: a leader after us gives everyone a whole timeout, from
    /// later on. It rests on no entry, so it waits for none.
    private func heard(_ sessions: [Int64], for asker: Asker) {
        for session in sessions { tracker.heard(session, at: turn.now.instant) }
        for id in rollCall.unheard where brokerSession(id).map(sessions.contains) ?? true { rollCall.heard(id) }
        prove(HeldAnswers.Held(asker: asker, outcome: .fresh, index: 0))
    }
}

package func hex(_ session: Int64) -> String { "0x" + String(UInt64(bitPattern: session), radix: 16) }

extension MetadataCommand {
    /// Of those that a client may name by the thousand.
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
