import HashTreeCollections
import Metadata
import Vocabulary

/// Chooses the leader of a partition whose ISR has no live member, by comparing the replicas' logs.
///
/// A candidate is a member of the ISR or ELR: it had every committed record when its broker stopped. At most one
/// replica is assumed to have lost records unnoticed since, so the better of two candidates is complete.
struct EvidenceElection {
    typealias Entry = ElectionEvidence.Entry

    struct Winner {
        let broker: BrokerID
        /// Committed records may be lost, and followers may truncate them.
        let isUnclean: Bool
        /// An absent or corrupt replica may hold committed records that the winner lacks.
        let isUnverified: Bool
        /// Replicas that provably lack committed records.
        let incomplete: [BrokerID]
        /// Set if the log is from another recovery of this cluster, whose epochs were higher. Epochs must not fall in a log.
        let raisedEpoch: LeaderEpoch?
    }

    private let state: PartitionState
    private let rules: ElectionRules
    private let reports: [Entry]
    /// The reports of replicas that could lead, those on healthy disks first.
    private let electable: [Entry]
    /// The replicas that have not reported, and those among them whose brokers are registered.
    private let silent: [BrokerID]
    private let expected: [BrokerID]
    private let starting: [BrokerID]

    init(
        _ state: PartitionState, _ reports: [Entry], starting: [BrokerID], _ rules: ElectionRules,
        in image: ClusterImage
    ) {
        self.starting = starting
        self.state = state
        self.rules = rules
        self.reports = reports
        let place = { (entry: Entry) in state.directory(on: entry.broker) ?? ReplicaDirectory.lost }
        // A replica that has once started without its volume stays marked as emptied when the volume returns.
        let isRemounted = { (entry: Entry) in
            rules.allowsEmptied && place(entry) == ReplicaDirectory.emptied && !entry.log.epochs.isEmpty
                && rules.isLive(entry.broker, ReplicaDirectory.unassigned)
        }
        let usable = reports.filter {
            $0.log.condition != .corrupt && (rules.isLive($0.broker, place($0)) || isRemounted($0))
        }
        electable =
            usable.filter { rules.isWell($0.broker, place($0)) }
            + usable.filter { !rules.isWell($0.broker, place($0)) }
        silent = state.replicas.filter { id in !reports.contains { $0.broker == id } }
        expected = silent.filter { image.brokers[$0] != nil }
    }

    /// Nil while the evidence is not sufficient.
    var winner: Winner? {
        if awaitsFilledReplica { return nil }
        let candidates = electable.filter { isCandidate($0.broker) }
        guard let candidate = mostComplete(candidates) else { return winnerWithoutCandidate }
        // A candidate that has dropped its tail confirms nothing.
        let isCertain =
            candidates.count { !$0.log.mayBeIncomplete } > 1 || candidate.log.condition == .verified
        let awaited = expected.filter { !isCertain || isLive($0) }
        guard awaited.isEmpty || candidate.hasWaited || rules.allowsEmptied else { return nil }

        let challengers = electable.filter { entry in
            !isCandidate(entry.broker) && followsUncleanElection(entry.log)
                && candidates.allSatisfy { isBetter(entry, than: $0) }
                && (!isCertain || hasCommitted(entry.log, missingFrom: candidate.log))
        }
        let best = mostComplete(challengers) ?? candidate
        // The histories have forked, and one must go. Without the mark the follower would refuse again.
        let overrulesRefusal = electable.contains {
            $0.log.condition == .refusedTruncation && $0.broker != best.broker
                && (best.broker == state.lastKnownLeader || hasCommitted($0.log, missingFrom: best.log))
        }
        return winner(best, isUnclean: overrulesRefusal, isCertain: isCertain)
    }

    /// Only the partial copies of a reassignment could lead. Without them, the partition would wait for its replicas.
    /// Electing one would instead complete the move, and delete those.
    private var awaitsFilledReplica: Bool {
        let filled = state.replicas.filter { !state.isUnfilled($0) }
        if electable.contains(where: { filled.contains($0.broker) }) { return false }
        if rules.allowsEmptied {
            return filled.filter(silent.contains).contains {
                isLive($0)
                    || state.directory(on: $0) == ReplicaDirectory.emptied
                        && rules.isLive($0, ReplicaDirectory.unassigned)
            }
        }
        return filled.contains { state.directory(on: $0) != ReplicaDirectory.emptied }
    }

    private var winnerWithoutCandidate: Winner? {
        guard let best = mostComplete(electable) else { return nil }
        // A running candidate is about to report.
        if silent.contains(where: { isCandidate($0) && isLive($0) }) { return nil }
        let isCandidateAbsent = silent.contains(where: isCandidate)
        let hasAllReports = expected.isEmpty && !isCandidateAbsent
        // With write caching, every replica may have lost its tail to a power failure.
        let isLossKnown =
            !rules.cachesWrites
            && reports.contains {
                $0.log.condition != .lostCache && $0.log.highWatermark > best.log.end
                    && ($0.log.epochs.isEmpty || followsUncleanElection($0.log))
            }
        // A dropped tail does not count, because a power loss can tear the same write on every replica.
        let lostCount = reports.count - electable.count { $0.log.condition != .refilling }
        let cachesWrites = rules.cachesWrites || reports.contains { $0.log.condition == .lostCache }
        if hasAllReports, lostCount <= 1, !isLossKnown {
            return winner(best, isUnclean: cachesWrites)
        }
        // No replica can have more than the last leader had (KIP-966). But it is no candidate, so it may have lost cached
        // writes, whatever `write.caching` is now.
        let witnessCount = electable.count {
            $0.log.condition != .refilling && !(state.isUnfilled($0.broker) && $0.log.epochs.isEmpty)
        }
        // The only target of a reassignment was never in the ISR, since that completes it.
        let isSoleCopy = state.replicas.count == 2 && state.hasSoleCopy(on: best.broker)
        let isLastLeaderBack =
            !isCandidateAbsent && (hasAllReports || witnessCount > 1 || isSoleCopy)
            && !silent.contains { isLive($0) || starting.contains($0) }
            && electable.contains { $0.broker == state.lastKnownLeader }
        guard rules.allowsUnclean || isLastLeaderBack else { return nil }
        // The other replicas get their time after the last ELR member is back.
        let hasWaited =
            best.hasWaited
            && reports.allSatisfy { $0.hasWaited || $0.log.condition != .lostCache || !wasInSync($0.broker) }
        return hasAllReports || hasWaited || rules.allowsEmptied ? winner(best, isUnclean: true) : nil
    }

    private func winner(_ best: Entry, isUnclean: Bool, isCertain: Bool = false) -> Winner {
        let committed = min(best.log.highWatermark, best.log.end)
        let incomplete = reports.filter { $0.log.commonEnd(with: best.log) ?? $0.log.end < committed }
        // The high watermark that such a replica reports can be seconds old. A dropped tail does not count, because
        // a power loss can tear the same write on every replica.
        let hasUnreadLog =
            (!isCertain || !isCandidate(best.broker))
            && reports.contains { $0.log.condition == .corrupt || $0.log.condition == .refilling }
        let reliesOnEmptied = electable.contains {
            state.directory(on: $0.broker) == ReplicaDirectory.emptied
        }
        return Winner(
            broker: best.broker, isUnclean: isUnclean || reliesOnEmptied && !isCandidate(best.broker),
            isUnverified: !isCertain && !silent.isEmpty || hasUnreadLog,
            incomplete: incomplete.map(\.broker), raisedEpoch: epoch(above: best.log))
    }

    /// The margin passes the epochs of that recovery's other replicas. No recovery explains a far higher epoch.
    private func epoch(above log: LogReport) -> LeaderEpoch? {
        let last = Int64(log.lastEpoch.value)
        guard (1..<1 << 24).contains(last - Int64(state.leaderEpoch.value)) else { return nil }
        return Int32(exactly: last + Int64(MajorityLoss.leaderEpochMargin)).map { LeaderEpoch($0) }
    }

    private func isLive(_ id: BrokerID) -> Bool {
        rules.isLive(id, state.directory(on: id) ?? ReplicaDirectory.lost)
    }

    // MARK: - Comparing logs

    private func isCandidate(_ id: BrokerID) -> Bool {
        wasInSync(id) && !reports.contains { $0.broker == id && $0.log.condition == .lostCache }
    }

    private func wasInSync(_ id: BrokerID) -> Bool {
        state.isr.contains(id) || state.eligibleLeaders.contains(id)
    }

    private func mostComplete(_ entries: [Entry]) -> Entry? {
        entries.first.map { first in
            entries.dropFirst().reduce(first) {
                isBetter($1, than: $0) || startsEarlier($1.log, than: $0.log) ? $1 : $0
            }
        }
    }

    /// Breaks a tie. Without the bucket, followers delete the records before their leader's start.
    private func startsEarlier(_ a: LogReport, than b: LogReport) -> Bool {
        a.start < b.start && a.end == b.end && a.commonEnd(with: b) == a.end
    }

    /// The last epoch alone cannot decide between diverged logs: a leader can commit records of older epochs
    /// without writing any of its own, while a deposed leader keeps an uncommitted tail of a newer epoch.
    private func isBetter(_ a: Entry, than b: Entry) -> Bool {
        if a.log.commonEnd(with: b.log) == min(a.log.end, b.log.end) { return a.log.end > b.log.end }
        let hasProof = hasCommitted(a.log, missingFrom: b.log)
        if hasProof != hasCommitted(b.log, missingFrom: a.log) { return hasProof }
        if !hasProof, isCandidate(a.broker) != isCandidate(b.broker) { return isCandidate(a.broker) }
        // A lost cache shortens a log, but does not make it diverge.
        if !hasProof, diverges(a.log, from: b.log) {
            if wasInSync(a.broker) != wasInSync(b.broker) { return wasInSync(a.broker) }
            if divergesFromELR(a.log) != divergesFromELR(b.log) { return divergesFromELR(b.log) }
        }
        return a.log.lastEpoch > b.log.lastEpoch
    }

    /// The member may be too short to win, and still show which of two longer logs has a deposed leader's tail.
    private func divergesFromELR(_ log: LogReport) -> Bool {
        reports.contains {
            $0.log.condition == .lostCache && wasInSync($0.broker) && diverges(log, from: $0.log)
        }
    }

    /// Without a common epoch, one log may only be far behind. The other then lists too few epochs to reach back to it,
    /// or retention has deleted them, which it does only below the high watermark.
    private func diverges(_ a: LogReport, from b: LogReport) -> Bool {
        if let common = a.commonEnd(with: b) { return common < min(a.end, b.end) }
        let (older, newer) = a.lastEpoch < b.lastEpoch ? (a, b) : (b, a)
        return newer.end <= older.end
            || newer.epochs.count < LogReport.epochsMax && newer.highWatermark < older.end
    }

    private func hasCommitted(_ log: LogReport, missingFrom other: LogReport) -> Bool {
        guard followsUncleanElection(log) else { return false }
        let committed = min(log.highWatermark, log.end)
        if let common = log.commonEnd(with: other) { return committed > common }
        // What they shared may be older than the reported epochs, or removed by retention.
        return committed > (other.lastEpoch > log.lastEpoch ? other.end : min(other.highWatermark, other.end))
    }

    /// An unclean election gave up whatever older logs hold beyond the new leader's.
    /// An epoch that this cluster has not reached comes from another history.
    private func followsUncleanElection(_ log: LogReport) -> Bool {
        log.lastEpoch <= state.leaderEpoch && state.uncleanEpoch.map { log.lastEpoch >= $0 } ?? true
    }
}
