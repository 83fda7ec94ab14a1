import Metadata
import Vocabulary

/// The state machine of one replica: its role, how far its log is durable and committed, and which loops wait for it.
/// It has no lock, clock or log. Its transitions return the loops to wake.
///
/// They are methods, because an enum of events would be copied several times for each append.
struct ReplicaState: Sendable {
    /// The controller switches between the first three. `offline` is final.
    enum Role: Equatable {
        case leader
        /// `.none` while the partition has no leader.
        case follower(of: BrokerID)
        /// The log must be restored or truncated first. The same assignment is then applied again.
        case preparing
        /// While the log is moving to another directory, the journal must keep what its files lack.
        indirect case offline(String, ErrorCode, isMoving: Bool)
    }

    /// The log at the time of an assignment.
    struct LogSummary {
        var start: Offset
        var end: Offset
        var lastEpoch: LeaderEpoch?
        var isCompacted: Bool = false
        var isBehindBucket: Bool = false
    }

    private(set) var role: Role = .follower(of: .none)
    /// Set exactly while the role is `leader`. As that case's payload, it could not be changed in place.
    private(set) var leader: LeaderReplica?
    private(set) var leaderEpoch: LeaderEpoch = .unknown
    private var partitionEpoch: Int32 = -1
    private var broker: BrokerID = .none
    private(set) var highWatermark: Offset
    private(set) var durable: DurableOffset
    private(set) var truncations: Int = 0
    private var inSyncMin: Int
    private var proposalInFlight: PartitionProposal?
    /// They wait for the high watermark, or for a follower's durable offset.
    private var commitWaiters: LoopMask = 0
    private var appendWaiters: LoopMask = 0
    private(set) var writeCaching: Bool
    var blocks: WriteBlocks = []
    /// Set while the controller names this replica as the leader, and another as the next.
    private(set) var handover: Handover?
    /// Followers were sent a replicated offset that a replica outside the ISR held back.
    private var hasSentLaggingOffset: Bool = false
    /// The control loop checks the ISR for stalls.
    private var isWatched: Bool = false
    private var isOutsideISR: Bool = false
    /// The log end after the last append that was catching up.
    var backlogEnd: Offset = 0
    /// The last replicated offset that this follower received.
    var leaderReplicatedOffset: Offset = 0
    var membership: ISRMembership = ISRMembership()
    var tier: TierState = TierState()

    init(highWatermark: Offset, durable: Offset, writeCaching: Bool, inSyncMin: Int, isTiered: Bool = false) {
        (self.highWatermark, self.durable) = (highWatermark, DurableOffset(durable))
        (self.writeCaching, self.inSyncMin) = (writeCaching, inSyncMin)
        tier.isConfigured = isTiered
    }

    var isLeader: Bool { if case .leader = role { true } else { false } }
    var isLed: Bool { isLeader && blocks.isDisjoint(with: .resigning) }
    var isSuspended: Bool { blocks.contains(.staleMetadata) }
    var isOffline: Bool { if case .offline = role { true } else { false } }
    /// Offline, and not just for a move between directories.
    var isGone: Bool { if case .offline(_, _, isMoving: false) = role { true } else { false } }
    /// It was offline before it got any role, so it has acknowledged nothing.
    var hasNeverServed: Bool { isGone && leaderEpoch == .unknown }
    var followed: BrokerID { if case .follower(let leader) = role { leader } else { .none } }
    private var isFollower: Bool { !isLeader && !isOffline }
    var inSyncCount: Int { leader?.inSyncCount ?? 0 }

    func requiredInSync(_ configured: Int) -> Int { leader?.requiredInSync(configured) ?? 0 }
    func isFollowing(_ epoch: LeaderEpoch) -> Bool { isFollower && epoch == leaderEpoch }

    // MARK: - Roles

    mutating func assign(_ state: PartitionState, on broker: BrokerID, log: LogSummary, mayLead: Bool)
        -> LoopMask
    {
        let isRetry = role == .preparing && state.partitionEpoch == partitionEpoch
        guard !isOffline, state.partitionEpoch > partitionEpoch || isRetry else { return 0 }
        defer { checkInvariants() }
        let (isNewEpoch, wasInSync) = (state.leaderEpoch > leaderEpoch, membership.isInSync)
        if isNewEpoch {
            leaderEpoch = state.leaderEpoch
            blocks.remove(.deposed)
        }
        let next: BrokerID = state.leader == broker ? state.nextLeader : .none
        if isNewEpoch || next != handover?.next {
            handover = next == .none ? nil : Handover(to: next)
        } else if state.partitionEpoch > partitionEpoch {
            handover?.partitionChanged()
        }
        blockWritesForHandover()
        (partitionEpoch, self.broker, proposalInFlight) = (state.partitionEpoch, broker, nil)
        isOutsideISR = !state.isr.contains(broker)
        membership.update(to: state, on: broker, log: log, hasRemoteLog: tier.isUsed)
        let isElected = state.leader == broker && (!isLeader || isNewEpoch)
        tier.isRestoring = isElected && mayLead && (tier.isRestoring && !isNewEpoch || log.isBehindBucket)
        let isReady = mayLead && !tier.isRestoring
        guard state.leader == broker, isReady else {
            let (wasLeader, previous) = (isLeader, followed)
            (role, leader) = (isReady ? .follower(of: state.leader) : .preparing, nil)
            // Consumers that wait at a follower return to the leader when it leaves the ISR.
            let hasLeftISR = wasInSync && !membership.isInSync
            return wasLeader || isNewEpoch || followed != previous || hasLeftISR ? takeAllWaiters() : 0
        }
        // Waiters from an earlier epoch keep waiting, because the records are the same.
        if isElected {
            let isStopping: Bool = leader?.isStopping == true
            role = .leader
            leader = LeaderReplica(
                endOffset: log.end, durableOffset: durable.value, highWatermark: highWatermark,
                writeCaching: writeCaching, inSyncMin: inSyncMin, startOffset: log.start)
            leader?.isStopping = isStopping
        }
        return applyISR(of: state)
    }

    mutating func resignIfDeposed(by state: PartitionState) -> LoopMask {
        guard isLeader, state.leaderEpoch > leaderEpoch, state.leader != broker else { return 0 }
        blocks.insert(.deposed)
        return takeAllWaiters()
    }

    mutating func setSuspended(_ isSuspended: Bool) -> LoopMask {
        if self.isSuspended == isSuspended { return 0 }
        blocks.set(.staleMetadata, isSuspended)
        leader?.resume()
        return takeAllWaiters()
    }

    mutating func takeOffline(_ reason: String, _ code: ErrorCode, isMoving: Bool = false) -> LoopMask {
        defer { checkInvariants() }
        if !isOffline { (role, leader) = (.offline(reason, code, isMoving: isMoving), nil) }
        return takeAllWaiters()
    }

    mutating func moveEnded() {
        if case .offline(let reason, let code, _) = role { role = .offline(reason, code, isMoving: false) }
    }

    /// Continues with a log that has the same records, all of them durable.
    mutating func resumeAfterMove(logEnd: Offset) {
        (durable, commitWaiters, appendWaiters) = (DurableOffset(logEnd), 0, 0)
        blocks.subtract([.logMove, .staleMetadata])
        isWatched = false
        truncations += 1
        _ = durableMoved()
        checkInvariants()
    }

    mutating func configure(writeCaching: Bool, inSyncMin: Int) -> LoopMask {
        (self.writeCaching, self.inSyncMin) = (writeCaching, inSyncMin)
        // A follower reports again, because it may no longer await an fsync.
        return isFollower
            ? durableMoved() : step(.configured(writeCaching: writeCaching, inSyncMin: inSyncMin))
    }

    @inline(__always)
    func awaitsFsync(upTo end: Offset) -> Bool { (!writeCaching || hasUnsyncedCopy) && durable.value < end }

    /// Joining the ISR can delete the replicas whose disks hold the old records, so even a caching copy fsyncs those first.
    var hasUnsyncedCopy: Bool { isOutsideISR && durable.value < backlogEnd }

    private func checkInvariants() {
        invariant(
            leader?.highWatermark == (isLeader ? highWatermark : nil),
            "the leader state does not match the role \(role) at high watermark \(highWatermark)")
        invariant(
            handover == nil || handover?.phase == .stalled || blocks.contains(.handover),
            "writes continue during a handover")
        invariant(isLeader || appendWaiters == 0, "followers wait at a replica with the role \(role)")
        invariant(!tier.isRestoring || role == .preparing || isOffline, "restoring in the role \(role)")
        invariant(durable.inFiles <= durable.value, "offset \(durable.inFiles) is synced but not durable")
    }

    // MARK: - Offsets

    mutating func appended(
        _ offsets: Range<Offset>, byteCount: Int, journalWrite: UInt64?, skipsCommit: Bool = false
    ) -> (
        committed: LoopMask, followers: LoopMask
    ) {
        durable.appended(offsets, byteCount: byteCount, journalWrite: journalWrite)
        if skipsCommit { leader?.acknowledgedEnd = offsets.upperBound }
        return (step(.appended(endOffset: offsets.upperBound)), exchange(&appendWaiters, with: 0))
    }

    mutating func journalWritten(upTo write: UInt64) -> LoopMask {
        durable.journalWritten(upTo: write)
        return durableMoved()
    }

    mutating func filesSynced(upTo end: Offset) -> (wake: LoopMask, hasBypassedJournal: Bool) {
        let hasBypassed = durable.filesSynced(upTo: end)
        return (durableMoved(), hasBypassed)
    }

    private mutating func durableMoved() -> LoopMask {
        isFollower ? exchange(&commitWaiters, with: 0) : step(.synced(upTo: durable.value))
    }

    mutating func follow(highWatermark offset: Offset, logEnd: Offset) -> LoopMask {
        invariant(!isLeader, "a leader received the high watermark \(offset)")
        return min(offset, logEnd) > highWatermark ? commit(upTo: min(offset, logEnd)) : 0
    }

    mutating func startMoved(to start: Offset) -> LoopMask {
        commit(upTo: max(highWatermark, start)) | step(.startMoved(to: start)) | takeAllWaiters()
    }

    /// The log was truncated, reset or restored. Nothing else lowers an offset.
    mutating func endMoved(from old: Offset, to end: Offset, synced: Offset) {
        if end == old { return }
        invariant(!isLeader, "a leader's log end was moved from \(old) to \(end)")
        durable.limit(to: end)
        backlogEnd = min(backlogEnd, end)
        durable.filesSynced(upTo: synced)
        // Batches were appended without the journal.
        if end > max(old, synced) { durable.appended(synced..<end, byteCount: 0, journalWrite: nil) }
        (highWatermark, tier.leaderStart) = (min(highWatermark, end), 0)
        truncations += 1
        checkInvariants()
    }

    private mutating func commit(upTo offset: Offset) -> LoopMask {
        invariant(offset >= highWatermark, "high watermark decreased: \(highWatermark) -> \(offset)")
        highWatermark = offset
        return exchange(&commitWaiters, with: 0)
    }

    /// The offset below which every replica has the log. Nil unless this one leads.
    mutating func announceReplicatedOffset(removed: Offset) -> Offset? {
        guard let offset = leader?.replicatedOffset(removed: removed) else { return nil }
        if offset < highWatermark { hasSentLaggingOffset = true }
        return offset
    }

    // MARK: - The ISR

    /// For an event that cannot change the ISR. Only a leader reacts.
    mutating func step(_ event: LeaderReplica.Event) -> LoopMask {
        guard let effects = leader?.step(event) else { return 0 }
        if case .some = effects.proposal { invariantFailed("an ISR proposal would be lost") }
        return effects.highWatermark.map { commit(upTo: $0) } ?? 0
    }

    mutating func step(_ event: LeaderReplica.Event, proposingFor key: TopicIDPartition) -> (
        proposal: PartitionProposal?, wake: LoopMask
    ) {
        guard let effects = leader?.step(event) else { return (nil, 0) }
        let wake = effects.highWatermark.map { commit(upTo: $0) } ?? 0
        guard let members = effects.proposal else { return (nil, wake) }
        proposalInFlight = PartitionProposal(
            partition: key, leaderEpoch: leaderEpoch, partitionEpoch: partitionEpoch,
            isr: [(broker, -1)] + members.map { ($0.broker, $0.epoch) })
        return (proposalInFlight, wake)
    }

    mutating func advanceHandover(of key: TopicIDPartition, at now: Instant) -> PartitionProposal? {
        guard let next = handover?.next, !isOffline else { return nil }
        let progress: Handover.Progress? = leader?.progress(of: next)
        let isComplete: Bool = handover?.step(progress, at: now) == true
        blockWritesForHandover()
        // A broker that stops cannot wait. Once this follower has left the ISR, the controller names another.
        if handover?.phase == .stalled, proposalInFlight == nil, leader?.isStopping == true,
            leader?.hasCompleteFollower == true
        {
            return step(.checked(at: now, stalled: [next]), proposingFor: key).proposal
        }
        return isComplete ? .completingHandover(of: key, leaderEpoch, partitionEpoch) : nil
    }

    private mutating func blockWritesForHandover() {
        blocks.set(.handover, handover.map { $0.phase != .stalled } ?? false)
    }

    /// A follower is blocked too, because the controller may not know of the shutdown yet, and elect it.
    /// - Returns: whether this is a leader whose writes have ended.
    mutating func prepareShutdown(running: [BrokerID]) -> Bool {
        leader?.isStopping = true
        if leader?.hasSuccessors(running: running) != false { blocks.insert(.shutdown) }
        return isLeader && blocks.contains(.shutdown)
    }

    mutating func refused(_ proposal: PartitionProposal, at now: Instant) -> LoopMask {
        complete(proposal) ? step(.refused(at: now)) : 0
    }

    /// A response to an earlier proposal must not release the followers that a later one adds: the controller may
    /// already consider them electable (KIP-497).
    private mutating func complete(_ proposal: PartitionProposal) -> Bool {
        let isInFlight = proposalInFlight.map {
            $0.leaderEpoch == proposal.leaderEpoch && $0.partitionEpoch == proposal.partitionEpoch
                && $0.isr.elementsEqual(proposal.isr, by: ==)
        }
        guard isInFlight == true || Canary.acceptsStaleISRResponse.isChosen else { return false }
        proposalInFlight = nil
        return true
    }

    private mutating func applyISR(of state: PartitionState) -> LoopMask {
        let (followers, isr) = (state.replicas.filter { $0 != broker }, state.isr.filter { $0 != broker })
        let (wasIdle, before) = (leader?.areCaughtUp(followers) ?? false, highWatermark)
        leader?.fillingCount = state.fillingCount
        let wake = step(.committed(followers: followers, isr: isr, inSyncLimit: state.inSyncLimit))
        // Followers are woken if the replicated offset may have changed.
        if wasIdle, highWatermark == before, !hasSentLaggingOffset { return wake }
        hasSentLaggingOffset = false
        return wake | exchange(&appendWaiters, with: 0)
    }

    /// - Returns: whether the caller must list the partition in its disk's `awaitingCommit`.
    mutating func beginWatch() -> Bool {
        guard !isWatched, leader?.count ?? 0 > 1 else { return false }
        isWatched = true
        return true
    }

    /// - Returns: whether the ISR still needs checks.
    mutating func renewWatch() -> Bool {
        isWatched = leader?.needsChecks ?? false
        return isWatched
    }

    // MARK: - Requests

    mutating func awaitCommit(by loop: LoopID) { commitWaiters |= loop.bit }

    /// Does nothing if a leader has committed the records before `end`, or a follower has made them durable.
    mutating func awaitOffset(_ end: Offset, by loop: LoopID) {
        if (isFollower ? durable.value : highWatermark) < end { awaitCommit(by: loop) }
    }

    mutating func awaitAppend(by loop: LoopID, orCommit: Bool) {
        appendWaiters |= loop.bit
        if orCommit { awaitCommit(by: loop) }
    }

    private mutating func takeAllWaiters() -> LoopMask {
        exchange(&commitWaiters, with: 0) | exchange(&appendWaiters, with: 0)
    }

    /// Why the replica cannot serve a request, if it cannot. Consumers may read from a follower (KIP-392).
    func error(_ id: TopicPartition, epoch: LeaderEpoch = .unknown, allowsFollower: Bool = false) -> Partition
        .Failure?
    {
        switch role {
        case .offline(let reason, let code, _): .init(code: code, message: "\(id) is offline: \(reason)")
        case _ where isSuspended:
            .notLeader("this broker's metadata is stale, and \(id) may have another leader")
        case .preparing, .follower(of: .none): .notLeader("\(id) has no leader")
        case .follower(let leader) where !allowsFollower: .notLeader("broker \(leader) leads \(id)")
        case .leader where blocks.contains(.deposed): .notLeader("the leader of \(id) has changed")
        case _ where epoch == .unknown || epoch == leaderEpoch: nil
        default:
            .init(
                code: epoch < leaderEpoch ? .fencedLeaderEpoch : .unknownLeaderEpoch,
                message: "the leader epoch of \(id) is \(leaderEpoch)")
        }
    }

    @inline(__always)
    func writeError(_ id: @autoclosure () -> TopicPartition) -> Partition.Failure? {
        if isLeader, blocks.isEmpty { return nil }
        let target: StaticString = blocks.contains(.logMove) ? "log directory" : "leader"
        return error(id()) ?? .notLeader("\(id()) is moving to another \(target)")
    }
}
