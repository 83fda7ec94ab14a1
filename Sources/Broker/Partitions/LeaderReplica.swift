import Metadata
package import Vocabulary

/// A member of the ISR that a leader proposes, and which process it saw catching up.
package struct InSyncReplica: Equatable, Sendable {
    package let broker: BrokerID
    package let epoch: Int64

    package init(broker: BrokerID, epoch: Int64 = -1) {
        self.broker = broker
        self.epoch = epoch
    }
}

/// The leader's view of one partition: how far the log is committed, and who is in sync.
///
/// A record is committed once it is on stable storage of every in-sync replica (in their page caches, where the topic asks for
/// `write.caching`); only then may a consumer read it or a producer that asked for acks=all be answered.
/// The leader's own disk counts like a follower's: its position is the durable offset.
package struct LeaderReplica: Sendable {
    package enum Event: Sendable {
        case appended(endOffset: Offset)
        /// Everything below is on this broker's stable storage.
        case synced(upTo: Offset)
        /// The topic's `write.caching` or `min.insync.replicas` changed.
        case configured(writeCaching: Bool, inSyncMin: Int)
        case reported(by: BrokerID, FollowerReport, at: Instant)
        /// What the controller committed, this broker aside.
        /// `inSyncLimit` caps `min.insync.replicas`; it changes in the same step as the ISR.
        case committed(followers: [BrokerID], isr: [BrokerID], inSyncLimit: Int32? = nil)
        /// What was proposed is not granted, for certain.
        case refused(at: Instant)
        /// Who has been behind for longer than `lagMaxMs` is not in sync (`replica.lag.time.max.ms`).
        case looked(at: Instant, lagMaxMs: Int64)
        /// These brokers are fenced, so their last reports do not qualify them for the ISR.
        case fenced([BrokerID])
        /// The controller has demoted these followers, and admits them only to an ISR that is too small.
        case excluded([BrokerID])
        /// The frequent check of a partition that waits for followers. `stalled` ones are removed, if enough others remain.
        case checked(at: Instant, stalled: [BrokerID])
        /// The log begins later now (DeleteRecords, retention).
        case startMoved(to: Offset)
    }

    package enum Effect: Equatable, Sendable {
        case advanceHighWatermark(to: Offset)
        /// All of it but this broker.
        case proposeISR([InSyncReplica])
    }

    /// A step has at most one effect of each kind, so this needs no array.
    package struct Effects: Equatable, ExpressibleByArrayLiteral {
        private(set) var highWatermark: Offset?
        private(set) var proposal: [InSyncReplica]?

        package init(arrayLiteral effects: Effect...) {
            for effect in effects {
                switch effect {
                case .advanceHighWatermark(let offset): highWatermark = offset
                case .proposeISR(let members): proposal = members
                }
            }
        }

        fileprivate init(highWatermark: Offset?, proposal: [InSyncReplica]? = nil) { (self.highWatermark, self.proposal) = (highWatermark, proposal) }

        fileprivate static func + (a: Effects, b: Effects) -> Effects {
            Effects(highWatermark: b.highWatermark ?? a.highWatermark, proposal: b.proposal ?? a.proposal)
        }
    }

    /// `joining` is proposed, not yet answered. It holds the high watermark back all the same: the controller may already have
    /// agreed, and may elect it. So does one that is proposed to leave, until that is committed. Source: KIP-497.
    private enum Standing { case out, joining, inSync }

    private struct Follower {
        let id: BrokerID
        var report = FollowerReport(end: 0, durable: 0)
        var standing = Standing.out {
            didSet {
                if standing != .out { pace.reset() }
                if standing == .inSync { backlog = BacklogWait() }
                if oldValue == .inSync { hasAdvanced = false }
            }
        }
        var pace = CatchUpPace()
        var probation = Probation()
        var isExcluded = false
        /// Its position has moved since it left the ISR.
        var hasAdvanced = false
        /// See `lacksUncommittedBacklog`.
        var backlog: BacklogWait = BacklogWait()
        /// It was removed for not reaching this offset. A high watermark that stands still must not readmit it.
        var rejoinsAt: Offset = 0
        /// When its log end last changed.
        var progressedAt: Instant?
        /// Since when it is known to lack records that end there.
        var behind: (since: Instant, end: Offset)?
    }

    package private(set) var highWatermark: Offset
    private var startOffset: Offset
    private var endOffset: Offset
    private var durableOffset: Offset
    /// Where the log ended when this broker took over: a follower that has not come so far may still have another history.
    private let termStart: Offset
    private var writeCaching: Bool
    private var inSyncMin: Int
    private var inSyncLimit = Int.max
    /// The replicas that a reassignment adds, until they are in sync.
    var fillingCount: Int = 0
    /// The broker is shutting down. A follower that joined now would be elected next, perhaps without the last records.
    var isStopping: Bool = false
    /// The end of the last records whose producer did not wait for the commit.
    var acknowledgedEnd: Offset = 0
    private var followers: [Follower] = []  // Sorted by id, so that effects come in one order.
    /// Since when `checked` has seen uncommitted records at this high watermark.
    private var waitingSince: Instant?
    private var areCommitsStalled = false
    private static let stallMs: Int64 = 1000
    private var isProposing = false
    /// The last proposal added a follower and was refused.
    private var wasExpansionRefused = false
    /// Not before that: the controller has just refused.
    private var proposesFrom = Instant(nanoseconds: 0)
    /// Longer each time: what it refuses for, a full disk, may last.
    private var pauseMs = pauseMinMs
    private static let pauseMinMs: Int64 = 200
    private static let pauseMaxMs: Int64 = 10_000

    package init(
        endOffset: Offset, durableOffset: Offset, highWatermark: Offset, writeCaching: Bool, inSyncMin: Int = 1, startOffset: Offset = 0
    ) {
        invariant(highWatermark <= endOffset, "high watermark \(highWatermark) above the log end \(endOffset)")
        self.endOffset = endOffset
        self.durableOffset = durableOffset
        self.highWatermark = highWatermark
        self.writeCaching = writeCaching
        self.inSyncMin = inSyncMin
        self.startOffset = startOffset
        termStart = endOffset
    }

    package mutating func step(_ event: Event) -> Effects {
        switch event {
        case .appended(let end):
            invariant(end >= endOffset, "log end offset decreased: \(endOffset) -> \(end)")
            endOffset = end
        case .synced(let upTo):
            invariant(upTo <= endOffset, "synced up to \(upTo), the log ends at \(endOffset)")
            durableOffset = max(durableOffset, upTo)
        case .configured(let writeCaching, let inSyncMin): (self.writeCaching, self.inSyncMin) = (writeCaching, inSyncMin)
        case .reported(let id, let report, let now): return reported(by: id, report, at: now)
        case .committed(let ids, let isr, let limit):
            inSyncLimit = limit.map { Int($0) } ?? .max
            committed(ids, isr)
        case .refused(let now):
            isProposing = false
            wasExpansionRefused = followers.contains { $0.standing == .joining }
            proposesFrom = now.adding(milliseconds: pauseMs)
            pauseMs = min(2 * pauseMs, Self.pauseMaxMs)
            for i in followers.indices where followers[i].standing == .joining { followers[i].standing = .out }
        case .looked(let now, let lagMaxMs):
            expireTimers(at: now)
            return proposeChanges(removing: laggards(at: now, lagMaxMs), at: now) + advanceHighWatermark()
        case .checked(let now, let stalled):
            waitingSince = highWatermark < endOffset ? waitingSince ?? now : nil
            areCommitsStalled = now.milliseconds(since: waitingSince ?? now) >= Self.stallMs
            expireTimers(at: now)
            return proposeChanges(removing: putOnProbation(stalled, at: now), at: now) + advanceHighWatermark()
        case .excluded(let ids):
            for i in followers.indices { followers[i].isExcluded = ids.contains(followers[i].id) }
            return []
        case .fenced(let ids):
            // The list may be older than a follower's return to the ISR, after which it does not report again.
            for i in followers.indices where followers[i].standing == .out && ids.contains(followers[i].id) {
                followers[i].report.isBrokerActive = false
            }
            return []
        case .startMoved(let start):
            startOffset = start
            if start > highWatermark {
                invariant(start <= endOffset, "log start \(start) is after the log end \(endOffset)")
                highWatermark = start
                return [.advanceHighWatermark(to: start)]
            }
        }
        return advanceHighWatermark()
    }

    // MARK: - Who is in sync

    private mutating func committed(_ ids: [BrokerID], _ isr: [BrokerID]) {
        isProposing = false
        wasExpansionRefused = false
        pauseMs = Self.pauseMinMs
        if followers.count != ids.count || !followers.allSatisfy({ ids.contains($0.id) }) {
            followers = ids.sorted().map { id in followers.first { $0.id == id } ?? Follower(id: id) }
        }
        for i in followers.indices { followers[i].standing = isr.contains(followers[i].id) ? .inSync : .out }
    }

    private mutating func reported(by id: BrokerID, _ report: FollowerReport, at now: Instant) -> Effects {
        guard let i = followers.firstIndex(where: { $0.id == id }) else { return [] }  // Moved away.
        if report.end != followers[i].report.end || followers[i].progressedAt == nil { followers[i].progressedAt = now }
        if report.brokerEpoch != followers[i].report.brokerEpoch { followers[i].backlog = BacklogWait() }
        let before = position(of: followers[i])
        followers[i].report = report
        let reached = position(of: followers[i])
        if reached > before { followers[i].hasAdvanced = true }
        followers[i].probation.note(position: reached, logEnd: endOffset, at: now)
        if let behind = followers[i].behind, position(of: followers[i]) >= behind.end { followers[i].behind = nil }
        if followers[i].standing == .out, report.isBrokerActive, mayPropose(at: now), isAdmissible(followers[i]) {
            followers[i].pace.note(position: position(of: followers[i]), logEnd: endOffset, at: now)
        } else {
            followers[i].pace.reset()
        }
        if followers[i].standing == .out, reached >= highWatermark, lacksUncommittedBacklog(followers[i]) {
            followers[i].backlog.note(lag: endOffset - reached, at: now)
        }
        guard followers[i].standing != .inSync, joins(followers[i]), mayPropose(at: now) else { return advanceHighWatermark() }
        followers[i].standing = .joining
        return advanceHighWatermark() + propose(followers.filter { $0.standing != .out })
    }

    /// It is not in sync, and has what it takes. With an older log start it could bring deleted records back as a leader.
    private func joins(_ follower: Follower) -> Bool {
        follower.standing != .inSync && position(of: follower) >= max(highWatermark, termStart, follower.rejoinsAt)
            && follower.report.start >= startOffset && isAdmissible(follower) && !lacksUncommittedBacklog(follower)
            && !isStopping
    }

    /// Below the minimum ISR, acks=1 writes pile up above the high watermark. A replica that joined there would lose them
    /// all in a failover. It is held back only while it gains: it may be slow or throttled, and nothing commits without it.
    private func lacksUncommittedBacklog(_ follower: Follower) -> Bool {
        acknowledgedEnd > highWatermark && isBelowMinimum && isLagging(follower) && !follower.pace.isAwaited && !follower.backlog.isOverdue
    }

    private var isBelowMinimum: Bool { inSyncCount < requiredInSync(inSyncMin) }

    /// An ISR that is too small takes a slow replica rather than none.
    private func isAdmissible(_ follower: Follower) -> Bool {
        guard follower.isExcluded || follower.probation.isActive else { return true }
        // It can then take the place of the member that has stalled.
        if areCommitsStalled, inSyncCount <= earlyRemovalFloor, position(of: follower) > highWatermark { return true }
        return inSyncCount < (follower.hasAdvanced ? earlyRemovalFloor : requiredInSync(inSyncMin))
    }

    private var earlyRemovalFloor: Int {
        PartitionState.earlyRemovalFloor(replicas: count - fillingCount, requiredInSync: requiredInSync(inSyncMin))
    }

    private mutating func expireTimers(at now: Instant) {
        for i in followers.indices {
            let reached = position(of: followers[i])
            followers[i].pace.expire(at: now)
            followers[i].probation.note(position: reached, logEnd: endOffset, at: now)
        }
    }

    /// - Returns: those of `stalled` that are to leave the ISR.
    private mutating func putOnProbation(_ stalled: [BrokerID], at now: Instant) -> [BrokerID] {
        if stalled.isEmpty { return [] }
        let leaving = followers.indices.filter { followers[$0].standing == .inSync && stalled.contains(followers[$0].id) && isLagging(followers[$0]) }
        guard inSyncCount - leaving.count >= earlyRemovalFloor else { return [] }
        for i in leaving {
            followers[i].probation.begin(logEnd: endOffset, at: now)
            followers[i].rejoinsAt = position(of: followers[i]) + 1
        }
        return leaving.map { followers[$0].id }
    }

    private mutating func laggards(at now: Instant, _ lagMaxMs: Int64) -> [BrokerID] {
        var late: [BrokerID] = []
        for i in followers.indices where followers[i].standing == .inSync && isLagging(followers[i]) {
            if let behind = followers[i].behind {
                if now < behind.since.adding(milliseconds: lagMaxMs) { continue }
                late.append(followers[i].id)
                followers[i].rejoinsAt = behind.end
            } else {
                followers[i].behind = (now, endOffset)
            }
        }
        return late
    }

    private mutating func proposeChanges(removing late: [BrokerID], at now: Instant) -> Effects {
        // An ineligible follower would otherwise be part of every proposal, and the ISR could never shrink.
        if wasExpansionRefused, !isProposing, !late.isEmpty {
            return propose(followers.filter { $0.standing == .inSync && !late.contains($0.id) })
        }
        // One that has caught up and has nothing new to report would not be heard again.
        let coming = followers.indices.filter { followers[$0].standing == .out && followers[$0].report.isBrokerActive && joins(followers[$0]) }
        if late.isEmpty && coming.isEmpty || !mayPropose(at: now) { return [] }
        for i in coming { followers[i].standing = .joining }
        return propose(followers.filter { $0.standing != .out && !late.contains($0.id) })
    }

    private func mayPropose(at now: Instant) -> Bool { !isProposing && now >= proposesFrom }

    private mutating func propose(_ members: [Follower]) -> Effects {
        isProposing = true
        return [.proposeISR(members.map { InSyncReplica(broker: $0.id, epoch: $0.report.brokerEpoch) })]
    }

    private func position(of follower: Follower) -> Offset {
        writeCaching && !follower.report.awaitsFsync || Canary.countsUnsyncedFollowers.isChosen ? follower.report.end : follower.report.durable
    }

    private func isLagging(_ follower: Follower) -> Bool { position(of: follower) < endOffset }

    /// One that is in sync lacks records, or one that has them all is not: it is to be looked at again, since time alone may change that.
    package var isUnsettled: Bool { followers.contains { $0.standing == .inSync ? isLagging($0) : $0.report.isBrokerActive && joins($0) || $0.pace.isAwaited || $0.probation.isActive } }

    /// The leader has not served its followers for a while, which is not their lag.
    mutating func resume() { for i in followers.indices { followers[i].behind = nil } }

    /// Whether `checked` may have something to do soon.
    var needsChecks: Bool {
        highWatermark < endOffset && inSyncCount > 1 || followers.contains { $0.pace.isAwaited || $0.probation.isRunning }
    }

    func positions(in epoch: LeaderEpoch) -> ISRPositions {
        var members = [ISRPositions.Member(id: .none, position: writeCaching ? endOffset : durableOffset)]
        for follower in followers where follower.standing == .inSync {
            members.append(.init(id: follower.id, position: max(highWatermark, position(of: follower)), hasReported: follower.progressedAt != nil))
        }
        return ISRPositions(epoch: epoch, logEnd: endOffset, floor: earlyRemovalFloor, members: members)
    }

    /// Whether these are the followers, and all have every record. `replicatedOffset` then does not depend on the ISR.
    package func areCaughtUp(_ ids: [BrokerID]) -> Bool {
        !ids.isEmpty && ids.count == followers.count && followers.allSatisfy { ids.contains($0.id) && !isLagging($0) }
    }

    /// A member of the ISR has the committed records, even before its first report.
    package func progress(of next: BrokerID) -> Handover.Progress {
        guard let follower = followers.first(where: { $0.id == next && $0.standing == .inSync }) else {
            invariantFailed("the next leader \(next) is not in sync")
        }
        return Handover.Progress(
            position: max(highWatermark, follower.report.end), logEnd: endOffset, awaitsCommit: highWatermark < endOffset && !isBelowMinimum)
    }

    var hasCompleteFollower: Bool { followers.contains { $0.standing == .inSync && $0.report.end >= endOffset } }

    /// Below the minimum ISR, followers outside it may be eligible leaders (KIP-966).
    func hasSuccessors(running: [BrokerID]) -> Bool { followers.contains { $0.standing != .out || isBelowMinimum && running.contains($0.id) } }

    /// What the replicas that can be elected lack, in all, of the records that this or an earlier leader may have acknowledged.
    var uncopiedRecords: Int64 {
        let end: Offset = max(acknowledgedEnd, termStart)
        return followers.reduce(0) { end > highWatermark && ($1.standing != .out || isBelowMinimum) ? $0 + max(0, end - $1.report.end) : $0 }
    }

    /// How many records the slowest follower lacks.
    package var lagMax: Int64 { followers.map { max(0, endOffset - $0.report.end) }.max() ?? 0 }

    /// How many replicas there are, the leader counted.
    package var count: Int { 1 + followers.count }
    /// And how many of them are in sync.
    package var inSyncCount: Int { 1 + followers.count { $0.standing == .inSync } }

    /// The smallest ISR that can commit records, given the topic's `min.insync.replicas`.
    package func requiredInSync(_ configured: Int) -> Int { Redundancy.requiredInSync(configured, of: min(count, inSyncLimit)) }

    /// It should be in sync, and the controller has not agreed yet: it is to be asked again.
    package func isJoining(_ id: BrokerID) -> Bool { followers.contains { $0.id == id && joins($0) } }

    /// The high watermark does not pass that follower.
    package func waits(for id: BrokerID) -> Bool { followers.contains { $0.id == id && ($0.standing != .out || $0.pace.isAwaited) } }

    /// A follower has not told yet how far what earlier leaders committed reaches: the high watermark may be behind what clients saw (KIP-207).
    package var isBehindItsPast: Bool { highWatermark < termStart && count > 1 }

    /// Nobody who may lead next has records below any more.
    package func haveAllDeleted(below start: Offset) -> Bool {
        // Below the minimum ISR, replicas outside it may be eligible leaders (KIP-966).
        let hasMinimum = inSyncCount >= requiredInSync(inSyncMin)
        return followers.allSatisfy { $0.standing == .out && hasMinimum || $0.report.start >= start }
    }

    package func isFollower(_ id: BrokerID) -> Bool { followers.contains { $0.id == id } }

    func isInSync(_ id: BrokerID) -> Bool { followers.contains { $0.id == id && $0.standing == .inSync } }

    func hasNewerReport(than report: FollowerReport, of id: BrokerID) -> Bool {
        followers.contains {
            $0.id == id
                && ($0.report.brokerEpoch, $0.report.end, $0.report.durable, $0.report.start) > (report.brokerEpoch, report.end, report.durable, report.start)
        }
    }

    // MARK: - Compaction

    /// The offset below which every follower has all records.
    ///
    /// - Parameter removed: a follower below this offset copies the whole log, and any removal would make it start again.
    /// - Parameter counts: selects among the followers outside the ISR.
    package func replicatedOffset(removed: Offset, counts: (BrokerID, _ progressedAt: Instant?) -> Bool = { _, _ in true }) -> Offset {
        var lowest = highWatermark
        for follower in followers where follower.standing != .inSync && counts(follower.id, follower.progressedAt) {
            lowest = min(lowest, position(of: follower) < removed ? 0 : position(of: follower))
        }
        return lowest
    }

    // MARK: - The high watermark

    /// While too few are in sync it stands still: what they alone have could be lost with them (KIP-966).
    private mutating func advanceHighWatermark() -> Effects {
        if isBelowMinimum { return Effects(highWatermark: nil) }
        var lowest = writeCaching ? endOffset : durableOffset
        let counts = { (standing: Standing) in standing == .inSync || standing == .joining && !Canary.passesJoining.isChosen }
        for follower in followers where counts(follower.standing) || follower.pace.isAwaited { lowest = min(lowest, position(of: follower)) }
        guard lowest > highWatermark else { return Effects(highWatermark: nil) }
        invariant(lowest <= endOffset, "high watermark \(lowest) above the log end \(endOffset)")
        (highWatermark, waitingSince, areCommitsStalled) = (lowest, nil, false)
        return Effects(highWatermark: lowest)
    }
}
