package import BrokerRuntime
package import CommitLog
package import Consensus
package import Ports
package import Vocabulary

/// This broker's replica of the log that the quorum agrees on: Raft, and the files that make its word good.
///
/// An event is stepped through and its effects are carried out before the next one begins. What others have to know stands in a row,
/// `takeNews`: nobody is called from within a step.
package final class LogReplica {
    package let me: ReplicaKey
    package private(set) var raft: Raft
    package let log: QuorumLog
    package let turn: LoopTurn
    package let settings: QuorumSettings
    package var snapshots: Snapshots
    /// The disk failed: this replica takes no part any more until it is restarted.
    package private(set) var failure: String?
    /// All below was handed over as committed.
    package private(set) var committed: Offset
    /// The terms of the entries below `committed`.
    package private(set) var committedTerms: TermHistory
    /// Where its first entry stands as the leader that it is, or was last: with that all of earlier terms is committed.
    package private(set) var firstLed: Offset = 0
    /// When the fsync in flight began.
    package private(set) var syncingSince: Instant?

    private var events = Queue<RaftEvent>()
    private var isStepping = false
    /// Raft's, from before the step that is under way.
    private var voterSets: [PlacedVoterSet] = []
    private var trustBeforeStep = LogTrust.suspect
    private var news = Queue<ReplicaNews>()
    /// The entries behind `committed`, decoded when they came.
    package var pending = Queue<LoggedEntry>()
    private var connected: Set<ReplicaKey> = []
    private var chance: SeededGenerator
    private var storage: StorageGuard
    /// The append or the piece of a snapshot that Raft was told of last; its bytes.
    var inHand: InHand?
    /// What lies on the disk of the replica's term and vote.
    private(set) var persisted: HardState
    /// When the loop last blocked to write it. Only the next turn's time shows for how long.
    private var persistingSince: Instant?
    /// What the disk could not take makes Raft begin anew.
    var mustRestart = false
    /// Set while there is no space to write down term and vote: it says nothing and hears nothing.
    private var silentUntil: Instant?
    /// Until then entries are not taken, for want of space.
    var fullUntil = Instant(nanoseconds: 0)
    /// Its disk is full: it must not lead until there is some space.
    private var awaitsSpace = false
    /// Messages that Raft did not believe.
    private var doubts = [Doubt: RepeatedLine]()

    @_optimize(none)
    package init(
        _ me: ReplicaKey, _ found: QuorumFound, _ storage: StorageGuard, _ settings: QuorumSettings, chance: SeededGenerator,
        turn: LoopTurn
    ) {
        self.storage = storage
        self.me = me
        self.settings = settings
        self.turn = turn
        self.chance = chance
        log = found.log
        persisted = found.restored.hardState
        committed = found.restored.snapshot.end
        committedTerms = found.state?.header.terms ?? TermHistory()
        snapshots = Snapshots(
            found.restored.snapshot, bytes: found.restored.snapshotBytes, disk: found.log.disk, now: turn.now.instant)
        var config = RaftConfig(me: me)
        config.electionTimeoutMs = settings.electionTimeoutMs
        config.heartbeatMs = max(10, settings.electionTimeoutMs / 10)
        raft = Raft(config: config, restored: found.restored, seed: self.chance.next(), now: turn.now.instant)
        pending = Queue(found.entries)
    }

    /// Where Raft began with an empty log at the snapshot's end, since the log is not of that snapshot, so do the files.
    package func alignLog() throws(LogError) {
        if raft.logStart == log.startOffset, raft.logEnd == log.endOffset { return }
        try log.restart(at: raft.logEnd, now: turn.now.timestamp)
        pending = Queue()
    }

    // MARK: - What is known of it

    package var term: LeaderEpoch { raft.term }
    package var leader: ReplicaKey? { raft.leader }
    package var voters: VoterSet { raft.voters }
    package var endOffset: Offset { log.endOffset }
    /// It leads, and may decide.
    package var isLeading: Bool { raft.role == .leader && !awaitsSpace && failure == nil }

    package func takeNews() -> ReplicaNews? { news.popFirst() }
    func tell(_ news: ReplicaNews) { self.news.append(news) }

    // MARK: - Steps

    package func step(_ event: RaftEvent) {
        switch event {
        case .connected(let key):
            connected.insert(key)
            storage.connected(to: key, &raft)
        case .connectionLost(let key): connected.remove(key)
        default: break
        }
        events.append(event)
        if !isStepping { stepThroughEvents() }
    }

    private func stepThroughEvents() {
        isStepping = true
        defer { isStepping = false }
        excludePersistence()
        while failure == nil, silentUntil == nil, let event = events.popFirst() {
            raft.termMax = .highest(by: turn.now.timestamp)
            voterSets = raft.voterSets
            trustBeforeStep = raft.trust
            for effect in raft.step(event, at: turn.now.instant) {
                carryOut(effect)
                // What is left rests on what the disk did not take.
                if failure != nil || mustRestart { break }
            }
            if failure == nil { if mustRestart { restart() } else { handOverCommitted() } }
        }
        events = Queue()
    }

    private func handOverCommitted() {
        guard committed < raft.committed else { return }
        var entries: [LoggedEntry] = []
        let end = raft.committed
        while let entry = pending.popFirst(if: { $0.offset < end }) { entries.append(entry) }
        committed = entries.last.map { $0.offset + 1 } ?? committed
        invariant(committed == raft.committed, "Raft committed up to \(raft.committed), but the replica up to \(committed)")
        for entry in entries { committedTerms.append(entry) }
        news.append(.committed(entries))
    }

    private func carryOut(_ effect: RaftEffect) {
        switch effect {
        case .persist(let state): persist(state)
        case .send(let message, let key): news.append(.send(message, to: key))
        case .replicate(let key): news.append(.replicate(to: key))
        case .truncate(let end): truncate(to: end)
        case .appendReceived(let from, let end): appendReceived(from: from, end: end)
        case .commit: break  // Handed over once the step is through.
        case .becameLeader(let term):
            turn.log(.info, "This broker leads the quorum.", [("leader.epoch", String(term.value))])
            news.append(.leaderChanged)
            firstLed = log.endOffset
            append([[Proposal(.leaderChange(me), at: turn.now.timestamp)]])
        case .becameFollower(let term, let leader):
            turn.log(
                .info, leader == nil ? "The quorum has no known leader." : "The quorum has a leader.",
                [("leader.epoch", String(term.value)), ("leader.id", leader.map { "\($0.id)" } ?? "none")])
            news.append(.leaderChanged)
        case .readReady(let id, let index): news.append(.readReady(id: id, index: index))
        case .readRefused(let id): news.append(.readRefused(id: id))
        case .storeChunk(let chunk): storeChunk(chunk, inHand?.bytes)
        case .installSnapshot(let id): installSnapshot(id)
        case .proposeVoters(let voters): news.append(.votersWanted(voters))
        case .voterChangeEnded(let outcome): news.append(.voterChangeEnded(outcome))
        case .transferEnded(let isDone): news.append(.transferEnded(isDone: isDone))
        case .votersChanged(let voters):
            turn.log(
                .info, "The quorum's voters changed.",
                [("voters", voters.voters.map { "\($0.key.id)@\(hostAndPort($0.host, $0.port))" }.joined(separator: ","))])
            news.append(.votersChanged)
        case .ignored(let message, let key, let doubt): ignored(message, from: key, doubt)
        }
    }

    private func ignored(_ message: RaftMessage, from key: ReplicaKey, _ doubt: Doubt) {
        guard let count = doubts[doubt, default: RepeatedLine()].occurred(at: turn.now.instant) else { return }
        let why =
            switch doubt {
            case .implausibleTerm: "Ignored a Raft message with an implausibly high term."
            case .stranger: "Ignored a Raft message from a broker that is not a known voter."
            }
        turn.log(
            .warning, why,
            [("replica", "\(key)"), ("its.leader.epoch", "\(message.term)"), ("leader.epoch", "\(raft.term)"), ("times", "\(count)")])
    }

    // MARK: - Trust in the storage

    /// Includes what was committed before the start and is not applied yet.
    package var knownCommitted: Offset { storage.committed(raft) }

    package func checkStorage(peerEpochs: [UUID128: Int64], isPeerEmpty: Bool) {
        suspectStorage(storage.doubt(peerEpochs: peerEpochs, isPeerEmpty: isPeerEmpty, raft))
    }

    package func checkStorage(against message: RaftMessage, from key: ReplicaKey) {
        suspectStorage(storage.doubt(from: message, raft))
        guard case .append(let append) = message.body, raft.wouldFollow(key, message), storage.contradictsCommitted(append, raft)
        else { return }
        stopAtFork(leader: key.id)
    }

    package func stopAtFork(leader: BrokerID) {
        stop(
            "Broker \(leader) leads the quorum but lacks metadata that this broker has below offset \(endOffset), so a voter's "
                + "storage was rolled back. This broker keeps its copy. To continue from it, stop all brokers and run 'needletail cluster "
                + "recover' here. To discard it, move \(QuorumLog.directory) out of \(log.disk.name) and start again.")
    }

    /// For the first node of `cluster init`. The marker keeps it from electing itself again when its service restarts.
    package func stopAsOutgrown() {
        do throws(DiskError) { try StorageGuard.outgrown.set(on: log.disk) } catch {
            turn.log(.error, "Cannot store that this broker was rolled back; do not start it again.", [("reason", "\(error)")])
        }
        stop(
            "This node was rolled back to a time before its cluster grew, and the other nodes have continued without it. "
                + "Move \(QuorumLog.directory) out of \(log.disk.name), and run 'needletail cluster join' with a new token.")
    }

    package var wasOutgrown: Bool { !settings.trustsLocalLog && StorageGuard.outgrown.isSet(on: log.disk) }

    private func suspectStorage(_ reason: String?) {
        guard let reason, case .restarted = raft.trust else { return }
        raft.suspectStorage()
        do throws(DiskError) { try storage.suspect(reason) } catch { if !error.isResourceShortage { fail("\(error)") } }
    }

    private func recordProgress() {
        guard failure == nil else { return }
        do throws(DiskError) { try storage.advance(raft) } catch { if !error.isResourceShortage { fail("\(error)") } }
    }

    // MARK: - Time

    /// Does what is due.
    package func advance() {
        endSilence()
        excludePersistence()
        if raft.nextWake <= turn.now.instant { step(.timePassed) }
        lookForSpace()
        recordProgress()
    }

    /// When there is something to do next; nil: it takes no part.
    package var nextWake: Instant? {
        if failure != nil { return nil }
        if let persistingSince { return Instant(nanoseconds: persistingSince.nanoseconds + 1) }
        return min(silentUntil ?? raft.nextWake, awaitsSpace ? fullUntil : .distantFuture, storage.nextWake(raft) ?? .distantFuture)
    }

    /// The end of a turn: what was appended in it is to be synced.
    package func takeSync() {
        guard failure == nil else { return }
        do throws(DiskError) {
            guard let sync = try log.takeSync(now: turn.now.instant) else { return }
            syncingSince = turn.now.instant
            turn.emit(.sync(sync))
        } catch {
            fail("\(error)")
        }
    }

    package func synced(_ sync: LogSync, _ error: DiskError?) {
        let isSlow = turn.now.instant.milliseconds(since: syncingSince.take() ?? turn.now.instant) > settings.electionTimeoutMs / 4
        if let error { return fail("\(error)") }
        do throws(DiskError) {
            try log.synced(sync)
            step(.durable(end: log.durableOffset))
            try log.keepRecoveryPoint(now: turn.now.instant, isDiskSlow: isSlow)
        } catch {
            return fail("\(error)")
        }
    }

    // MARK: - Leading

    /// What goes to that replica next, by `Raft.nextAppend`.
    func nextAppend(to key: ReplicaKey, fits: (Offset) -> Offset) -> RaftOutgoing? {
        raft.nextAppend(to: key, at: turn.now.instant, fits: fits)
    }

    /// Puts what the leader has decided in the log. A batch is there whole or not at all.
    package func append(_ batches: [ArraySlice<Proposal>]) {
        do throws(DiskError) {
            for batch in batches { try append(batch) }
        } catch {
            guard error.isResourceShortage else { return fail("\(error)") }
            turn.log(
                .error, "Cannot append to the metadata log: out of disk space or file descriptors. Another voter may take over as leader.", [("reason", "\(error)")])
            awaitsSpace = true
            fullUntil = turn.now.instant.adding(milliseconds: Self.fullMs)
            news.append(.resigned)
            // The batches that there was room for are in the log.
            if log.endOffset > raft.logEnd { step(.proposed(end: log.endOffset, voterSet: nil)) }
            return step(.resign)
        }
        var voters: VoterSet?
        if case .voters(let set)? = batches.last?.last?.entry { voters = set }
        step(.proposed(end: log.endOffset, voterSet: voters))
    }

    private func append(_ batch: ArraySlice<Proposal>) throws(DiskError) {
        var offset = try log.append(batch.map { (bytes: $0.encoded, timestamp: $0.timestamp) }, term: raft.term)
        for proposal in batch {
            pending.append(
                LoggedEntry(offset: offset, term: raft.term, timestamp: proposal.timestamp, entry: proposal.entry))
            offset = offset + 1
        }
    }

    /// A leader without room for entries has resigned; it may lead again once there is some. Where it is the only voter, nobody else
    /// can.
    private func lookForSpace() {
        guard awaitsSpace, failure == nil, fullUntil <= turn.now.instant else { return }
        fullUntil = turn.now.instant.adding(milliseconds: Self.fullMs)
        guard raft.role != .leader, let space = try? log.disk.space(), space.available >= Self.spaceToLead else { return }
        awaitsSpace = false
        turn.log(.info, "Disk space is available for the metadata log again.")
        restart()
    }

    private static let spaceToLead: Int64 = 1 << 20
    /// How long it does not try again when its disk is full.
    static let fullMs: Int64 = 1000

    // MARK: - The disk

    /// Waits for the disk: it happens at elections only, and nothing may be said before it is done.
    func persist(_ state: HardState) {
        do throws(DiskError) {
            try log.disk.replaceWhole(HardStateFile.path, HardStateFile.encode(state), directory: QuorumLog.directory)
            (persisted, persistingSince) = (state, turn.now.instant)
        } catch {
            guard error.isResourceShortage else { return fail("\(error)") }
            turn.log(
                .error, "Cannot write quorum-state: out of disk space or file descriptors. This broker sends no Raft messages until the write succeeds.",
                [("reason", "\(error)")])
            silentUntil = turn.now.instant.adding(milliseconds: Self.silenceMs)
            mustRestart = true
        }
    }

    private func excludePersistence() {
        guard let since = persistingSince, turn.now.instant > since else { return }
        persistingSince = nil
        raft.excludePersistence(nanoseconds: turn.now.instant - since)
    }

    private static let silenceMs: Int64 = 1000

    /// A replica that cannot write down its term or its vote says nothing. It is tried again after a while, as after a crash.
    private func endSilence() {
        guard let until = silentUntil, until <= turn.now.instant, failure == nil else { return }
        silentUntil = nil
        news.append(.wasDeaf)
        restart()
    }

    @_optimize(none)
    func truncate(to end: Offset) {
        invariant(end >= committed, "truncating to \(end) would remove entries committed up to \(committed)")
        do throws(LogError) {
            try log.truncate(to: end, now: turn.now.timestamp)
            pending = Queue(pending.elements.filter { $0.offset < end })
        } catch {
            fail("\(error)")
        }
    }

    /// A snapshot that ends there takes the log's place.
    func restartLog(at end: Offset, terms: TermHistory) throws(LogError) {
        try log.restart(at: end, now: turn.now.timestamp)
        pending = Queue()
        (committed, committedTerms) = (end, terms)
    }

    /// Raft counts on what the disk did not take: it begins anew with what lies there, as after a crash.
    @_optimize(none)
    func restart() {
        mustRestart = false
        events = Queue()
        do throws(DiskError) {
            try log.syncNow()
        } catch {
            return fail("\(error)")
        }
        let isNews = raft.hardState != persisted || raft.role == .leader
        var restored = RaftRestored()
        restored.hardState = persisted
        restored.trust = raft.trust == .verified && isStepping ? trustBeforeStep : raft.trust
        restored.snapshot = snapshots.newest
        restored.snapshotBytes = snapshots.newestBytes
        restored.logStart = log.startOffset
        restored.runs = log.termRuns
        restored.committed = committed
        // The log may lack what Raft did in the step that was broken off.
        restored.voterSets = (isStepping ? voterSets : raft.voterSets).filter { $0.offset < log.endOffset }
        raft = Raft(config: raft.config, restored: restored, seed: chance.next(), now: turn.now.instant)
        if isNews { news.append(.leaderChanged) }
        for key in connected.sorted() { step(.connected(to: key)) }
    }

    /// A replica that cannot keep its word gives none: it falls silent, and the others go on without it.
    package func fail(_ why: String) {
        guard failure == nil else { return }
        failure = why
        turn.log(
            .critical,
            "The log directory that holds the metadata log failed; shutting down.",
            [("reason", why)])
        news.append(.failed(why))
    }

    /// - Parameter why: the cause and the remedy.
    package func stop(_ why: String) {
        guard failure == nil else { return }
        failure = why
        turn.log(.critical, "This broker cannot take part in the cluster; shutting down.", [("reason", why)])
        news.append(.stopped(why))
    }
}
