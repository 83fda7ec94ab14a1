import Records
import Vocabulary

/// Decides which batches a log accepts, and at which offsets. Holds the state that follows from their order:
/// leader epochs, producers and transactions. Does no I/O.
struct Sequencer {
    /// The state before an append. Producers are restored from `undo`.
    struct Savepoint {
        fileprivate let endOffset: Offset
        fileprivate let epochs: LeaderEpochs
        fileprivate let epochsChangedFrom: Offset?
        fileprivate let lastAborted: Int64
    }

    enum TransactionUpdate {
        case changes([TransactionChange])
        /// The first offsets of all open transactions.
        case all([Int64])
    }

    private(set) var startOffset: Offset
    private(set) var endOffset: Offset
    private(set) var epochs: LeaderEpochs = LeaderEpochs()
    private(set) var producers: ProducerStates = ProducerStates()
    /// The offset of the last abort marker, or -1.
    private(set) var lastAborted: Int64 = -1
    /// Set while batches are copied from another log.
    var sourceTimes: AppendTimes?
    /// When the producers were loaded at the broker's start.
    var openedAt: Timestamp?
    private var epochsChangedFrom: Offset?
    private var transactions: UnstableTransactions = UnstableTransactions()
    /// Since the last `takeTransactionUpdate`. Nil if the state was replaced.
    private var transactionChanges: [TransactionChange]?
    private var undo: [(producerID: Int64, state: ProducerState?)] = []
    private var limit: ProducerLimit

    init(startOffset: Offset, producerMemory: MemoryAccount? = nil) {
        (self.startOffset, endOffset, limit) = (startOffset, startOffset, ProducerLimit(producerMemory))
    }

    // MARK: - Appending

    mutating func beginAppend() -> Savepoint {
        Savepoint(
            endOffset: endOffset, epochs: epochs, epochsChangedFrom: epochsChangedFrom,
            lastAborted: lastAborted)
    }

    /// Frees the space that a large append has needed, or a broker that copies many logs would hold it for each.
    mutating func endAppend() {
        undo.removeAll(keepingCapacity: undo.capacity <= 64)
        chargeMemory()
    }

    private mutating func chargeMemory() { limit.charge(capacity: producers.states.capacity) }

    mutating func rollBack(to savepoint: Savepoint) {
        while let (producerID, state) = undo.popLast() { producers[producerID] = state }
        producers.times.truncate(to: savepoint.endOffset.value)
        transactions = UnstableTransactions(open: producers.openTransactions)
        transactionChanges?.removeAll()
        (endOffset, lastAborted) = (savepoint.endOffset, savepoint.lastAborted)
        (epochs, epochsChangedFrom) = (savepoint.epochs, savepoint.epochsChangedFrom)
    }

    /// Changes nothing. Without `mutating` and `inout`, the log would copy both structs for each batch.
    /// - Returns: nil if the batch may be appended next, and otherwise its outcome.
    mutating func check(
        _ item: inout AppendItem, for partition: TopicPartition, _ config: LogConfig, now: Timestamp
    )
        -> AppendOutcome?
    {
        if config.isMirror || item.header.isMirrored,
            let outcome = mirrorOutcome(
                of: item, next: endOffset.value, isMirror: config.isMirror, partition: partition)
        {
            return outcome
        }
        guard item.header.producerID >= 0 else { return nil }
        let verdict = producers.check(
            item.header, item.transaction, isBehindRefused: item.isBehindRefused,
            expiredAt: now.milliseconds.subtracting(
                min(config.producerIDExpirationMs, ProducerStates.repetitionsEndMs)), partition: partition,
            limit: limit)
        return switch verdict {
        case .accepted: nil
        case .duplicate(let batch):
            .duplicate(base: Offset(batch.firstOffset), timestamp: Timestamp(milliseconds: batch.timestamp))
        case .refused(let code, let message): .refused(code, message)
        case .unverified(let lastMarker): .unverified(since: lastMarker)
        }
    }

    /// Writes the next offset and the leader epoch into the batch.
    mutating func assignOffsets(to item: inout AppendItem, in epoch: LeaderEpoch) {
        (item.header.baseOffset, item.header.partitionLeaderEpoch) = (endOffset.value, epoch.value)
        stamp(item.bytes, baseOffset: endOffset.value, leaderEpoch: epoch.value)
        let hasAppendTime = item.header.timestampType == .logAppendTime
        item.outcome = .appended(
            base: endOffset,
            logAppendTime: hasAppendTime ? Timestamp(milliseconds: item.header.maxTimestamp) : nil)
    }

    /// For replicated batches, between which compaction may have left gaps.
    mutating func noteGap(before header: BatchHeader) { producers.noteGap(from: endOffset.value, to: header) }

    /// - Returns: the index entry, if the batch aborts a transaction.
    mutating func append(_ header: BatchHeader, _ marker: TransactionMarker?, now: Timestamp) -> AbortedEntry?
    {
        noteEpoch(of: header)
        endOffset = Offset(header.nextOffset)
        let time: Timestamp = sourceTimes?.time(of: header.lastOffset) ?? now
        producers.times.append(upTo: header.nextOffset, at: time)
        guard header.producerID >= 0 else { return nil }
        undo.append((header.producerID, nil))
        defer { if let sourceTimes { producers.dropIfExpired(after: header, in: sourceTimes) } }
        guard let change = producers.note(header, marker, now: time, previous: &undo[undo.count - 1].state)
        else { return nil }
        transactionChanges?.append(change)
        guard let aborted = transactions.note(change, by: header.producerID, marker) else { return nil }
        lastAborted = aborted.lastOffset
        return aborted
    }

    // MARK: - Start and end

    mutating func skip(to offset: Offset) { endOffset = max(endOffset, offset) }

    /// After a truncation or in recovery. The caller must then restore the producers.
    mutating func setEnd(_ offset: Offset) {
        endOffset = offset
        if epochs.truncate(to: offset) { epochsChanged(from: offset) }
    }

    mutating func setStart(_ offset: Offset) { startOffset = offset }

    // MARK: - Leader epochs

    mutating func noteEpoch(of header: BatchHeader) {
        guard header.partitionLeaderEpoch != epochs.latest?.value ?? -1 else { return }
        let start = Offset(header.baseOffset)
        if epochs.assign(LeaderEpoch(header.partitionLeaderEpoch), startOffset: start) {
            epochsChanged(from: start)
        }
    }

    /// - Parameter offset: nil if the checkpoint file need not be rewritten.
    mutating func setEpochs(_ new: LeaderEpochs, changedFrom offset: Offset? = nil) {
        if new != epochs, let offset { epochsChanged(from: offset) }
        epochs = new
    }

    /// Recovery does not need the dropped epochs, so this does not hold back the recovery point.
    mutating func dropEpochsBeforeStart() {
        if epochs.begin(at: startOffset) { epochsChanged(from: endOffset) }
    }

    var hasEpochChange: Bool { epochsChangedFrom != nil }

    /// The lowest offset whose epoch has changed since the last call.
    mutating func takeEpochChange() -> Offset? { epochsChangedFrom.take() }

    private mutating func epochsChanged(from offset: Offset) {
        epochsChangedFrom = min(epochsChangedFrom ?? offset, offset)
    }

    // MARK: - Producers and transactions

    /// Some are open, or have ended recently.
    var hasTransactions: Bool { transactions.count > 0 || transactionChanges?.isEmpty == false }

    mutating func restore(_ states: ProducerStates, lastAborted: Int64 = -1) {
        (producers, self.lastAborted) = (states, lastAborted)
        (transactions, transactionChanges) = (UnstableTransactions(open: states.openTransactions), nil)
        chargeMemory()
    }

    /// The changes that readers have not seen yet.
    mutating func takeTransactionUpdate() -> TransactionUpdate? {
        if transactionChanges?.isEmpty == true { return nil }
        defer { transactionChanges = [] }
        return transactionChanges.map(TransactionUpdate.changes) ?? .all(producers.openTransactions)
    }

    func producerExpirationMs(_ config: LogConfig) -> Int64 {
        min(
            config.producerIDExpirationMs,
            limit.expiresEarly(count: producers.states.count) ? ProducerStates.repetitionsEndMs : .max)
    }

    mutating func dateBatches(at time: Timestamp) { producers.times.append(upTo: endOffset.value, at: time) }

    /// A retry may have waited for the broker to start, after a long outage or with a clock that was wrong.
    private func graceEnd(_ config: LogConfig, now: Timestamp) -> Int64 {
        let graceMs: Int64 = min(ProducerStates.repetitionsEndMs, producerExpirationMs(config) / 100)
        // The clock may have been set back since.
        guard let opened = openedAt?.milliseconds, opened <= now.milliseconds.adding(graceMs) else {
            return .min
        }
        return opened.adding(graceMs)
    }

    func nextProducerExpiry(_ config: LogConfig, now: Timestamp) -> Int64? {
        if producers.isEmpty { return nil }
        return max(
            graceEnd(config, now: now), producers.idleSince.adding(producerExpirationMs(config)).adding(1))
    }

    mutating func expireProducers(_ config: LogConfig, now: Timestamp, history: ClockHistory = .steady) {
        guard now.milliseconds >= graceEnd(config, now: now) else { return }
        _ = producers.expire(now: now, limit: producerExpirationMs(config), history: history)
        chargeMemory()
    }

    mutating func takeProducerLimitReached() -> Bool {
        defer { producers.hasReachedCountMax = false }
        return producers.hasReachedCountMax
    }

    /// Restores what the files of a closed log lack, or hold without a checksum.
    mutating func reopened(_ summary: LogSummary) {
        openedAt = nil
        setEpochs(summary.epochs, changedFrom: startOffset)
        producers.reopened(with: summary.producers, endOffset: endOffset)
        chargeMemory()
    }

    mutating func releaseBuffers() { undo = [] }
}
