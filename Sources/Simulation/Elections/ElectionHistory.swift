import Metadata
import Partitions
import Replicas
import Vocabulary

/// The state of one partition after a sequence of steps. The controller, the leader's commit and ISR rules, the follower's
/// refusal and the reports' conditions are the real code. Logs, disks and the network are models.
struct ElectionHistory {
    enum Step {
        /// The leader appends a record that no follower has.
        case append
        /// It appends one, and the ISR copies it, fsyncs it unless the topic caches, and commits it.
        case commit
        /// The running replicas learn and store the high watermark.
        case checkpoint
        case switchCaching, move, blackout, startAll
        /// `leader.election.wait.ms` passes.
        case wait
        case electUnclean
        /// Planned changes, like `move`. The leader is the one that shuts down.
        case electPreferred, shutDown
        /// The leader completes its handover, if its rule allows that.
        case handOver
        case fetch(BrokerID), fsync(BrokerID), leaveISR(BrokerID)
        /// The broker is fenced, but its process survives.
        case pause(BrokerID)
        case kill(BrokerID), losePower(BrokerID), wipe(BrokerID), snapshot(BrokerID), rollBack(BrokerID),
            start(BrokerID)

        /// Nothing fails in it.
        var isPlanned: Bool {
            switch self {
            case .move, .electPreferred, .shutDown, .handOver, .leaveISR: true
            default: false
            }
        }

        static let all: [Step] =
            [
                .append, .commit, .checkpoint, .switchCaching, .move, .blackout, .startAll, .wait,
                .electUnclean, .electPreferred, .shutDown, .handOver,
            ]
            + ModelController.brokers.flatMap { id -> [Step] in
                [
                    .fetch(id), .fsync(id), .leaveISR(id), .pause(id), .kill(id), .losePower(id), .wipe(id),
                    .snapshot(id), .rollBack(id), .start(id),
                ]
            }
    }

    private let controller: ModelController
    let inSyncMin: Int
    private var number: Int = 0
    private var replicas: InlineArray<4, ModelReplica> = InlineArray(repeating: ModelReplica())
    /// A start since then makes the storage epoch reveal a rollback to it.
    private var snapshot: (of: BrokerID, replica: ModelReplica, isOutdated: Bool)?
    private var (hasSnapshot, hasMoved): (Bool, Bool) = (false, false)
    /// The end of the leader's log at its election.
    private var termStart: Int = 0
    private(set) var committed: ModelLog = ModelLog()
    /// Committed records were given up earlier, so two histories may exist.
    private(set) var hasLostRecords: Bool = false
    /// The rule that the last step broke.
    private(set) var violation: String?
    /// The last step ended an election by comparing logs.
    private(set) var election: ElectionReason = .none

    init(inSyncMin: Int, cachesWrites: Bool) {
        (controller, self.inSyncMin) = (
            ModelController(inSyncMin: inSyncMin, cachesWrites: cachesWrites), inSyncMin
        )
        settle()
        _ = take(.commit)
    }

    private(set) subscript(id: BrokerID) -> ModelReplica {
        get { replicas[Int(id.value) - 1] }
        set { replicas[Int(id.value) - 1] = newValue }
    }

    var state: PartitionState { controller.states[number].partition }
    var running: [BrokerID] { state.replicas.filter { self[$0].process == .running } }
    private var leader: BrokerID { controller.states[number].partition.leader }
    private var cachesWrites: Bool { controller.states[number].cachesWrites }
    private var reports: [ModelReport] { running.map { self[$0].report(as: $0, in: state) } }

    /// - Returns: false if the step is impossible here. The history must then be discarded.
    mutating func take(_ step: Step) -> Bool {
        election = .none
        let before: ElectionHistory = self
        guard carryOut(step) else { return false }
        if step.isPlanned { violation = violation ?? ElectionCheck(before).fault(ofPlannedChangeTo: leader) }
        // A broker that shuts down exits once it does not lead.
        for id in controller.states[number].stopping where id != leader && self[id].process != .down {
            crash(id, losesPower: false)
        }
        if leader == .none, !running.isEmpty { run(.report(reports, hasWaited: false)) }
        settle()
        return true
    }

    private mutating func carryOut(_ step: Step) -> Bool {
        let state: PartitionState = state
        switch step {
        case .append, .commit:
            guard leader != .none, self[leader].log.count < ModelLog.recordsMax else { return false }
            self[leader].append(in: state.leaderEpoch)
            guard case .commit = step else { return true }
            for id in state.isr where id != state.leader && leader == state.leader { fetch(id) }
            for id in state.isr where !cachesWrites { fsync(id) }
        case .checkpoint:
            for id in running {
                if self[id].hasFetched {
                    self[id].highWatermark = min(
                        self[id].log.count, max(self[id].highWatermark, self[leader].highWatermark))
                }
                self[id].checkpoint = self[id].highWatermark
            }
        case .switchCaching: run(.setCaching(!cachesWrites))
        case .move:
            guard !exchange(&hasMoved, with: true) else { return false }
            run(.move)
        case .blackout: for id in state.replicas { crash(id, losesPower: true) }
        case .startAll: for id in state.replicas where self[id].process != .running { start(id) }
        case .wait:
            guard leader == .none, !running.isEmpty else { return false }
            run(.report(reports, hasWaited: true))
            if leader == .none { violation = ElectionCheck(self).needlessWait }
        case .electUnclean:
            guard leader == .none, !running.isEmpty else { return false }
            run(.electUnclean(reports))
        case .electPreferred, .shutDown:
            guard leader != .none else { return false }
            if case .shutDown = step { run(.shutDown(leader)) } else { run(.electPreferred) }
        case .handOver:
            guard state.nextLeader != .none else { return false }
            var handover = Handover(to: state.nextLeader)
            let progress: Handover.Progress = leaderState(hearing: state.isr).progress(of: state.nextLeader)
            // The second step comes after the wait for commits.
            guard
                [0, Handover.stallMs].contains(where: {
                    handover.step(progress, at: Instant(nanoseconds: $0 * 1_000_000))
                })
            else { return false }
            run(.alterISR([]))
        case .fetch(let id), .leaveISR(let id):
            guard leader != .none, leader != id, running.contains(id) else { return false }
            if case .fetch = step { fetch(id) } else { run(.alterISR(state.isr.filter { $0 != id })) }
        case .fsync(let id), .pause(let id):
            guard running.contains(id) else { return false }
            if case .fsync = step { fsync(id) } else { fence(id, .paused) }
        case .kill(let id), .losePower(let id):
            guard state.replicas.contains(id) else { return false }
            if case .kill = step { crash(id, losesPower: false) } else { crash(id, losesPower: true) }
        case .wipe(let id):
            guard state.replicas.contains(id) else { return false }
            replaceVolume(of: id, with: ModelReplica(), .wiped)
        case .snapshot(let id):
            guard running.contains(id), !exchange(&hasSnapshot, with: true) else { return false }
            var copy: ModelReplica = self[id]
            copy.kill(isEligible: state.eligibleLeaders.contains(id))
            copy.losePower(committed: ModelLog())
            snapshot = (id, copy, false)
        case .rollBack(let id):
            guard let (owner, copy, isOutdated) = snapshot.take(), owner == id, state.replicas.contains(id)
            else { return false }
            replaceVolume(of: id, with: copy, isOutdated ? .rolledBack : .intact)
        case .start(let id):
            guard state.replicas.contains(id), self[id].process != .running else { return false }
            start(id)
        }
        return true
    }

    // MARK: - Faults

    private mutating func fence(_ id: BrokerID, _ process: ModelReplica.Process) {
        self[id].process = process
        run(.fence(id))
    }

    private mutating func crash(_ id: BrokerID, losesPower: Bool) {
        self[id].kill(isEligible: state.eligibleLeaders.contains(id))
        if losesPower { self[id].losePower(committed: committed) }
        fence(id, .down)
    }

    private mutating func replaceVolume(
        of id: BrokerID, with other: ModelReplica, _ volume: ModelReplica.Volume
    ) {
        self[id] = other
        (self[id].volume, self[id].damage) = (volume, volume == .intact ? .unnoticed : .noticed)
        fence(id, .down)
    }

    private mutating func start(_ id: BrokerID) {
        guard exchange(&self[id].process, with: .running) == .down else { return run(.unfence(id)) }
        let volume: ModelReplica.Volume = exchange(&self[id].volume, with: .intact)
        if volume == .wiped || state.directory(on: id) == ReplicaDirectory.emptied {
            self[id].loss.isTotal = true
        }
        if self[id].isMarked { self[id].durable = self[id].log.count }
        if snapshot?.of == id { snapshot?.isOutdated = true }
        run(.start(id, volume))
    }

    // MARK: - Replication

    private mutating func fsync(_ id: BrokerID) {
        self[id].durable = self[id].log.count
        if self[id].hasBeenInSync || !state.eligibleLeaders.contains(id) { self[id].isMarked = cachesWrites }
    }

    private mutating func fetch(_ id: BrokerID) {
        let (state, source, own): (PartitionState, ModelReplica, ModelReplica) = (
            state, self[leader], self[id]
        )
        if case let common = Offset(Int64(own.log.shares(with: source.log))), common < own.log.end {
            let truncation = Partition.Truncation(
                of: common..<own.log.end, missingFrom: common,
                highWatermark: Offset(Int64(own.highWatermark)),
                epochs: (own.log.lastEpoch, state.leaderEpoch, state.uncleanEpoch, state.unverifiedEpoch))
            if truncation.mustBeRefused {
                self[id].hasRefused = true
                return run(.report([self[id].report(as: id, in: state)], hasWaited: false))
            }
        }
        if state.directory(on: id) == ReplicaDirectory.emptied { run(.assignDirectory(id)) }
        self[id].copy(source.log)
        (self[id].highWatermark, self[id].hasFetched) = (
            max(self[id].highWatermark, source.highWatermark), true
        )
        // A follower that is catching up fsyncs at once.
        if !state.isr.contains(id), !cachesWrites { fsync(id) }
        guard !state.isr.contains(id), leaderState(hearing: state.isr + [id]).isJoining(id) else { return }
        self[id].damage = .none
        let before: ElectionHistory = self
        run(.alterISR(state.isr + [id]))
        violation = violation ?? ElectionCheck(before).fault(ofPlannedChangeTo: leader)
    }

    /// The leader's state machine, after the latest reports of these followers.
    private func leaderState(hearing followers: [BrokerID]) -> LeaderReplica {
        let (state, own): (PartitionState, ModelReplica) = (state, self[leader])
        let highWatermark = Offset(Int64(own.highWatermark))
        var machine = LeaderReplica(
            endOffset: max(highWatermark, Offset(Int64(termStart))), durableOffset: 0,
            highWatermark: highWatermark,
            writeCaching: cachesWrites, inSyncMin: inSyncMin)
        _ = machine.step(
            .committed(
                followers: state.replicas.filter { $0 != leader }, isr: state.isr.filter { $0 != leader }))
        _ = machine.step(.appended(endOffset: own.log.end))
        _ = machine.step(.synced(upTo: Offset(Int64(own.durable))))
        for id in followers where self[id].hasFetched {
            let report = FollowerReport(end: self[id].log.end, durable: Offset(Int64(self[id].durable)))
            _ = machine.step(.reported(by: id, report, at: Instant(nanoseconds: 0)))
        }
        return machine
    }

    private mutating func settle() {
        let state: PartitionState = state
        for id in running {
            if cachesWrites { self[id].isMarked = true }
            if state.isr.contains(id) { self[id].hasBeenInSync = true }
        }
        guard leader != .none, self[leader].highWatermark < self[leader].log.count else { return }
        let highWatermark = Int(leaderState(hearing: state.isr).highWatermark.value)
        self[leader].highWatermark = highWatermark
        if highWatermark > committed.count { committed = self[leader].log.prefix(highWatermark) }
    }

    // MARK: - The controller

    private mutating func run(_ command: ModelController.Command) {
        let before: ElectionHistory = self
        number = controller.state(after: command, in: number)
        let state: PartitionState = state
        guard state.leaderEpoch != before.state.leaderEpoch else { return }
        for id in ModelController.brokers {
            self[id].hasFetched = false
            if leader != .none { self[id].hasRefused = false }
        }
        guard leader != .none else { return }
        (termStart, election) = (self[leader].log.count, state.election.reason)
        violation = violation ?? ElectionCheck(before).fault(ofElecting: state)
        let kept: Int = self[leader].log.shares(with: committed)
        if kept < committed.count { (committed, hasLostRecords) = (committed.prefix(kept), true) }
        self[leader].damage = .none
        if state.uncleanEpoch == state.leaderEpoch {
            for id in state.replicas { self[id].loss.highWatermark = 0 }
        }
    }

    // MARK: - Comparing histories

    /// Equal for histories that differ only in the numbers of their leader epochs.
    var fingerprint: UInt64 {
        let state: PartitionState = state
        let logs: [ModelLog] =
            (0..<4).map { replicas[$0].log } + [committed, snapshot?.replica.log ?? ModelLog()]
        let epochs: [Int32] = [state.leaderEpoch.value, state.uncleanEpoch?.value ?? 0]
        var used: UInt64 = epochs.reduce(0) { $0 | 1 << $1 }
        for log in logs { for offset in 0..<log.count { used |= 1 << log[offset] } }
        func rank(_ epoch: Int32) -> UInt64 { UInt64((used & ~(.max << epoch)).nonzeroBitCount + 1) }
        var hasher = Hasher()
        for log in logs { hasher.combine((0..<log.count).reduce(UInt64(0)) { $0 << 8 | rank(log[$1]) }) }
        for index in 0..<4 { hasher.combine(replicas[index].fingerprint) }
        hasher.combine(controller.states[number].shape)
        hasher.combine(rank(epochs[0]) << 16 | rank(epochs[1]) << 8 | UInt64(leader == .none ? 0 : termStart))
        hasher.combine((hasSnapshot ? 1 : 0) | (hasMoved ? 2 : 0) | (hasLostRecords ? 4 : 0))
        if let snapshot {
            hasher.combine(
                snapshot.replica.fingerprint << 8 | UInt64(snapshot.of.value) << 1
                    | (snapshot.isOutdated ? 1 : 0))
        }
        return UInt64(truncatingIfNeeded: hasher.finalize())
    }
}
