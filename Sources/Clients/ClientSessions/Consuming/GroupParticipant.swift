import Client
package import Vocabulary

/// Keeps a consumer in its group, moves partitions in and out, and commits.
///
/// The membership is a lease. It ends one session timeout after the last successful heartbeat was sent, which is the
/// earliest time at which the coordinator can give the partitions to another member.
final class GroupParticipant {
    private enum Phase { case running, committingLast, leaving, closed }

    private static let commitMs: Int64 = 1000
    /// Without members, each offset expires `offsets.retention.minutes` after its last commit.
    private static let renewalMs: Int64 = 30_000
    private static let retryMs: Int64 = 100
    private static let leaveMs: Int64 = 3000

    private(set) var leaseEnd: Instant?
    /// Why requests are being retried.
    private(set) var problem: (error: ClientError, since: Instant)?
    private let group: ConsumerSettings.Group
    private let partitions: AssignedPartitions
    private let reports: SessionReports
    private let channel: CoordinatorChannel = CoordinatorChannel()
    private let offsets: OffsetStore
    /// Nil if the application assigns the partitions.
    private let member: (any GroupMembership)?
    private var phase: Phase = .running {
        didSet { if phase == .closed, oldValue != .closed { partitions.didClose() } }
    }
    private var closesBy: Instant = .distantFuture
    private var assignment: Set<TopicPartition> = []
    private var commits: [(checkpoints: Checkpoints, deadline: Instant, finish: Completion<Void>)] = []
    /// How many commits precede a revocation or lookup that is due. Later ones wait for it.
    private var commitsAhead: Int?
    private var failures: [SessionError] = []
    private var notBefore: Instant = .distantPast
    private var nextCommit: Instant = .distantPast
    private var renewedAt: Instant?
    private var nextLookup: Instant = .distantPast
    private var hasStaleTopicID: Bool = false
    private var isReaderStuck: Bool = false

    init(
        _ group: ConsumerSettings.Group, topics: [String], _ partitions: AssignedPartitions,
        _ reports: SessionReports
    ) {
        (self.group, self.partitions, self.reports) = (group, partitions, reports)
        offsets = OffsetStore(group: group, partitions: partitions, channel: channel, reports: reports)
        member =
            if topics.isEmpty { nil } else if group.isClassic {
                ClassicMembership(group, topics: topics, channel)
            } else { ConsumerMembership(group, topics: topics, channel) }
    }

    var identity: (id: String, epoch: Int32)? { member?.identity }
    var isClosed: Bool { phase == .closed }

    func commit(_ checkpoints: Checkpoints, by deadline: Instant, then finish: @escaping Completion<Void>) {
        if checkpoints.isEmpty {
            finish(.success(()))
        } else {
            commits.append((checkpoints, deadline, finish))
        }
    }

    func close(by deadline: Instant, _ cluster: inout Cluster) {
        closesBy = min(closesBy, deadline)
        guard phase == .running else { return }
        if !channel.isInFlight || member?.isJoining == true { channel.cancel(in: &cluster) }
        (phase, notBefore) = (.committingLast, .distantPast)
    }

    func adoptAssignment() {
        guard let member else { return }
        let places = leaseEnd == nil ? [] : member.assignment(ofTopics: partitions.topicIDs)
        if exchange(&assignment, with: places) != places { reports.count(.rebalances) }
        partitions.assign(places)
    }

    /// - Parameter readAt: when the application last read.
    /// - Returns: the errors for the application, and when to call again.
    func advance(_ cluster: inout Cluster, readAt: Instant, at now: Instant) -> (
        failures: [SessionError], due: Instant
    ) {
        if leaseEnd ?? .distantFuture <= now, !Canary.keepsExpiredMembership.isChosen {
            losePartitions(partitions.places.isEmpty ? nil : .membershipExpired)
        }
        channel.receive(from: &cluster, at: now)
        renewedAt = renewedAt ?? now
        if member == nil, now.milliseconds(since: renewedAt ?? now) >= Self.renewalMs {
            renewedAt = now
            partitions.requireRenewal()
        }
        isReaderStuck = now.milliseconds(since: readAt) > group.processingTimeoutMs
        while channel.isIdle, let commit = commits.first, commit.deadline <= now {
            commits.removeFirst().finish(.failure(.group(group.name, problem?.error ?? .timedOut)))
        }
        var due = notBefore
        while channel.isIdle, due <= now { due = sendNext(&cluster, at: now) }
        channel.transmit(through: &cluster, at: now)
        due = min(
            channel.isIdle ? due : channel.nextDue,
            leaseEnd.flatMap { $0 > now ? $0 : nil } ?? .distantFuture, checkClosing(at: now))
        return (exchange(&failures, with: []), due)
    }

    /// - Returns: when there is more to do, unless a request is in progress.
    private func sendNext(_ cluster: inout Cluster, at now: Instant) -> Instant {
        switch phase {
        case .running: break
        case .committingLast where !commits.isEmpty:
            sendFirstCommit()
            return now
        case .committingLast:
            if leaseEnd == nil, member != nil, group.commitsAutomatically, partitions.takeLoss() {
                reports.warn(.lastCommitFailed(.moved))
            }
            commitProcessed(at: now) { [unowned self] in
                (phase, closesBy) = (.leaving, min(closesBy, now.adding(milliseconds: Self.leaveMs)))
                member?.leave(retriesUntil: closesBy)
            }
            return now
        case .leaving, .closed:
            phase = .closed
            return .distantFuture
        }
        let hasRevoked = partitions.hasRevoked
        let heartbeatAt =
            isReaderStuck ? .distantFuture : member?.nextHeartbeat(isAdopted: !hasRevoked) ?? .distantFuture
        let (canDrop, lookups) = (
            hasRevoked && !partitions.holdsRevoked, nextLookup <= now ? partitions.lookups : [:]
        )
        commitsAhead = canDrop || !lookups.isEmpty ? commitsAhead ?? commits.count : nil
        if isReaderStuck, identity?.epoch ?? 0 > 0 {
            commitProcessed(at: now) { [unowned self] in
                losePartitions(.readerStuck)
                member?.leave(retriesUntil: now)
            }
        } else if heartbeatAt <= now {
            member?.heartbeat(isAdopted: !hasRevoked, &cluster, at: now) { [unowned self] in
                didHeartbeat($0, sentAt: now, at: $1)
            }
        } else if !commits.isEmpty, commitsAhead ?? 1 > 0 {
            sendFirstCommit()
        } else if canDrop {
            commitsAhead = nil
            commitProcessed(at: now) { [partitions] in
                if !partitions.holdsRevoked { partitions.dropRevoked() }
            }
        } else if !lookups.isEmpty {
            commitsAhead = nil
            // Nothing is fetched before the lookup, so nothing else reveals a re-created topic.
            if hasStaleTopicID { cluster.refresh() }
            offsets.lookUp(lookups) { [unowned self] error, now in
                if let error { fail(error, at: now) } else { problem = nil }
                hasStaleTopicID = error == .broker(.unknownTopicId, nil)
                // An open transaction can delay one partition for minutes. Commits go on meanwhile.
                if error != nil { nextLookup = notBefore.adding(milliseconds: Self.retryMs) }
            }
        } else if nextCommit <= now {
            commitProcessed(at: now) {}
        } else {
            return min(heartbeatAt, nextCommit, nextLookup > now ? nextLookup : .distantFuture)
        }
        return now
    }

    private func sendFirstCommit() {
        store(commits[0].checkpoints) { [unowned self] refusal in
            commitsAhead? -= 1
            if !commits.isEmpty { commits.removeFirst().finish(refusal.map { .failure($0) } ?? .success(())) }
        }
    }

    private func checkClosing(at now: Instant) -> Instant {
        if now < closesBy { return closesBy }
        if phase == .committingLast, group.commitsAutomatically,
            !partitions.checkpoints(includesUnprocessed: false).isEmpty
        {
            reports.warn(.lastCommitFailed(.group(group.name, problem?.error ?? .timedOut)))
        }
        for commit in exchange(&commits, with: []) { commit.finish(.failure(.closed)) }
        phase = .closed
        return .distantFuture
    }

    private func didHeartbeat(_ outcome: HeartbeatOutcome, sentAt: Instant, at now: Instant) {
        defer { adoptAssignment() }
        switch outcome {
        case .failed(let error): return fail(error, at: now)
        case .pending: break
        case .removed: losePartitions(.memberRemoved)
        case .confirmed:
            let end = sentAt.adding(milliseconds: Int64(group.sessionTimeoutMs))
            if end > now { leaseEnd = end }
        }
        problem = nil
    }

    private func losePartitions(_ warning: SessionWarning?) {
        reports.warn(warning)
        if !partitions.places.isEmpty { reports.count(.leasesLost) }
        leaseEnd = nil
        adoptAssignment()
        partitions.dropRevoked()
    }

    private func fail(_ error: ClientError, at now: Instant) {
        notBefore = now.adding(milliseconds: error.isRetriable ? Self.retryMs : Self.commitMs)
        guard !error.isRetriable else { return problem = (error, problem?.since ?? now) }
        failures.append(.group(group.name, error))
        for commit in exchange(&commits, with: []) { commit.finish(.failure(.group(group.name, error))) }
    }

    /// - Parameter finish: does not run if the commit must be retried.
    private func commitProcessed(at now: Instant, then finish: @escaping () -> Void) {
        nextCommit = now.adding(milliseconds: Self.commitMs)
        store(group.commitsAutomatically ? partitions.checkpoints(includesUnprocessed: false) : [:]) {
            [unowned self] refusal in
            // A deleted topic would cause a warning every second.
            if refusal != .unknownTopic || phase != .running || partitions.hasRevoked {
                reports.warn(refusal.map(SessionWarning.commitRefused))
            }
            if case .partition(_, .broker(let code, _)) = refusal, !code.meansRebalance {
                failures.append(.group(group.name, .broker(code, nil)))
            }
            finish()
        }
    }

    private func store(_ checkpoints: Checkpoints, then finish: @escaping (SessionError?) -> Void) {
        offsets.commit(checkpoints, as: identity) { [unowned self] in
            fail($0, at: $1)
        } then: { [unowned self] refusal in
            if refusal != nil { reports.count(.commitsFailed) } else if !checkpoints.isEmpty { problem = nil }
            finish(refusal)
        }
    }
}

extension ErrorCode {
    package var meansRebalance: Bool {
        [.illegalGeneration, .unknownMemberId, .staleMemberEpoch, .rebalanceInProgress].contains(self)
    }
}
