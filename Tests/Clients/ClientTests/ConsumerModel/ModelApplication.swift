import Client
import Vocabulary

@testable import ClientSessions

/// Calls a session as the library's `Consumer` does, and tells the ledgers what each call means.
final class ModelApplication {
    let session: ConsumerSession
    /// Its handler is running.
    private(set) var event: Rebalance?
    private(set) var transaction: (offsets: ConsumedOffsets, succeeds: Bool)?
    private(set) var openCommits: Int = 0
    private(set) var successfulCommits: Int = 0
    private var chosen: Set<Int> = []
    /// Reads have reported that their seeks lead out of the log.
    private(set) var outOfRange: Set<Int> = []
    private let cluster: ModelCluster
    private let ledgers: [ConsumerLedger]
    private let note: (String) -> Void
    private var lastRead: (index: Int, firstID: Int64)?
    private var isShuttingDown: Bool = false
    private var sought: Set<Int> = []

    init(
        _ session: ConsumerSession, _ cluster: ModelCluster, _ ledgers: [ConsumerLedger],
        note: @escaping (String) -> Void
    ) {
        (self.session, self.cluster, self.ledgers, self.note) = (session, cluster, ledgers, note)
    }

    var isWaiting: Bool { lastRead == nil && event == nil && !session.isClosing }
    private var partitions: AssignedPartitions { session.partitions }
    private var isManual: Bool { session.settings.group?.commitsAutomatically == false }
    private var isMember: Bool { session.settings.group != nil && !session.settings.topics.isEmpty }
    private func place(_ index: Int) -> TopicPartition { TopicPartition(topic: "t", partition: Int32(index)) }
    private func isRemoved(_ index: Int) -> Bool {
        session.settings.topics.isEmpty && !chosen.contains(index)
    }

    func isOwnedElsewhere(_ index: Int) -> Bool {
        isMember
            ? !cluster.group.owned.contains(Int32(index))
            : isRemoved(index) && !partitions.places.contains(place(index)) && openCommits == 0
    }

    // MARK: - Reading

    /// Ends the rebalance handler or the transaction instead, if one is running.
    func read(_ count: Int, at now: Instant) throws {
        if transaction != nil { return endTransaction() }
        if event != nil { return finishEvent() }
        if session.isClosing { return }
        if let index = lastRead.take()?.index, !isManual { ledgers[index].process() }
        discardRemoved()
        partitions.confirm()
        if isShuttingDown {
            partitions.announceShutdown()
            if !beginEvent() { close(at: now) }
            return
        }
        for case .partition(let place, _) in session.takeFailures()
        where sought.contains(Int(place.partition)) {
            outOfRange.insert(Int(place.partition))
        }
        let found = try session.read(atMost: count, at: now) { [self] record, _, place, serial in
            let (index, id) = (Int(place.partition), record.timestamp.milliseconds)
            note("got \(index)@\(record.offset.value)#\(id)")
            ledgers[index].didReturn(
                .init(id: id, offset: record.offset.value, leaderEpoch: record.leaderEpoch, serial: serial))
            lastRead = lastRead ?? (index, id)
            return true
        }
        if found == 0 { _ = beginEvent() }
    }

    func throwFromHandler() {
        guard transaction == nil else { return }
        if let (index, id) = lastRead.take() { ledgers[index].discard(from: id) }
        event = nil
        partitions.returnUnconfirmed()
        discardRemoved()
    }

    private func beginEvent() -> Bool {
        event = partitions.nextRebalance()
        guard let event else { return false }
        note("\(event.kind) \(event.places.sorted())")
        for place in event.places where event.kind == .lost { ledgers[Int(place.partition)].discard() }
        return true
    }

    private func finishEvent() {
        guard let event = event.take() else { return }
        note("handler returns")
        for place in event.places where event.kind == .revoked && isManual {
            ledgers[Int(place.partition)].discard()
        }
        partitions.finishRebalance()
    }

    func shutDownGracefully() { isShuttingDown = true }
    func close(at now: Instant) { session.close(by: now.adding(milliseconds: 500)) }

    // MARK: - Positions

    func setPaused(_ isPaused: Bool, _ index: Int) { partitions.setPaused(isPaused, [place(index)]) }

    func seek(_ index: Int, to start: ReadStart) {
        guard !session.topics.isEmpty, !session.isClosing else { return }
        note("\(index) to \(start)")
        let (ledger, isAssigned) = (ledgers[index], partitions.places.contains(place(index)))
        if isRemoved(index) { ledger.discard() }
        ledger.seek(to: start)
        if !isAssigned || isRemoved(index) { ledger.releasePromise() }
        // The consumer has yet to learn that the group's offset decides.
        if isOwnedElsewhere(index) && (isAssigned || !ledger.pending.isEmpty) || transaction != nil {
            ledger.releaseSeek()
        }
        sought.insert(index)
        outOfRange.remove(index)
        partitions.seek(place(index), to: start)
        _ = session.takeFailures()
    }

    func assign(_ indexes: Set<Int>) {
        for index in indexes.subtracting(chosen) { ledgers[index].discard() }
        chosen = indexes
        discardRemoved()
        session.assign(Set(indexes.map(place)))
    }

    private func discardRemoved() {
        guard isManual, !session.settings.reportsRebalances else { return }
        for index in ledgers.indices where isRemoved(index) && index != lastRead?.index {
            ledgers[index].discard()
        }
    }

    // MARK: - Committing

    func commit(at now: Instant) {
        guard session.unresolvedSeek == nil, !session.isClosing else { return note("refused") }
        for ledger in ledgers { ledger.process() }
        let counts = ledgers.map(\.promiseCount)
        openCommits += 1
        session.commit(nil, at: now) { [unowned self] result in
            note("commit ends: \(result)")
            openCommits -= 1
            if case .success = result { successfulCommits += 1 }
            for (ledger, count) in zip(ledgers, counts) {
                if case .failure = result { ledger.releasePromise() }
                if ledger.promiseCount == count { ledger.checkPromise() }
            }
        }
    }

    func commit(_ record: ConsumerLedger.Record, in index: Int, at now: Instant) {
        note("\(index)@\(record.offset)")
        ledgers[index].process(through: record.id)
        let position = ReadPosition(offset: record.offset + 1, leaderEpoch: record.leaderEpoch)
        openCommits += 1
        session.commit([place(index): Checkpoint(position, serial: record.serial)], at: now) {
            [unowned self] _ in openCommits -= 1
        }
    }

    /// The consumer learns the outcome in `endTransaction`.
    func commitTransaction(isStored: Bool, isAcknowledged: Bool) {
        guard transaction == nil, session.unresolvedSeek == nil,
            let offsets = try? session.offsetsForTransaction()
        else { return endTransaction() }
        let isFenced = isMember && cluster.group.check(epoch: offsets.member.epoch) != .none
        let isStored = isStored && !isFenced && offsets.topicIDs["t"] == cluster.topicID
        transaction = (offsets, isStored && isAcknowledged)
        note("stored: \(isStored), acknowledged: \(isAcknowledged)")
        for (index, ledger) in ledgers.enumerated() where isStored {
            ledger.log.committed = offsets.checkpoints[place(index)]?.position ?? ledger.log.committed
            ledger.process()
            ledger.checkPromise()
        }
    }

    func endTransaction() {
        let ended = transaction.take()
        note(ended?.succeeds == true ? "transaction succeeds" : "transaction fails")
        if ended?.succeeds != true { for ledger in ledgers { ledger.discard() } }
        session.didEndTransaction(ended?.offsets, isCommitted: ended?.succeeds == true)
    }

    // MARK: - Reports

    func observe() {
        let hasRebalanced = session.reports.takeCounts()[.rebalances] != nil
        for (index, ledger) in ledgers.enumerated() {
            if hasRebalanced { ledger.allowRepeats() }
            if partitions.position(of: place(index)) != nil, !isRemoved(index) { ledger.didLocate() }
        }
        if hasRebalanced { note("rebalanced \(partitions.places)") }
        for warning in session.reports.takeWarnings() {
            switch warning {
            case .truncated(let place, _), .offsetGone(let place, _):
                ledgers[Int(place.partition)].discard(from: .max)
            case .seekNotCommitted(let place): ledgers[Int(place.partition)].didWarnOfSeek()
            case .topicRecreated:
                for ledger in ledgers {
                    ledger.discard()
                    ledger.releaseSeek()
                }
            case .lastCommitFailed, .commitRefused: for ledger in ledgers { ledger.releasePromise() }
            default: continue
            }
            note("\(warning)")
        }
    }
}
