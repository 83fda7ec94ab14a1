import Records
import Vocabulary

/// All producers of a partition: who may append what next (KIP-98, KIP-360).
struct ProducerStates: Equatable, Sendable {
    enum Verdict {
        case accepted
        case duplicate(ProducerBatch)
        case refused(ErrorCode, String)
        /// The coordinator is to say whether its transaction covers the partition.
        case unverified(lastMarker: Int64)
    }

    private(set) var states: [Int64: ProducerState] = [:]
    /// Compaction had already removed batches below this offset when the states were built from the log.
    var incompleteBelow: Int64 = 0
    /// Of all batches, with or without a producer.
    var times: AppendTimes = AppendTimes()
    /// No producer that can expire has been idle since before this time.
    private(set) var idleSince: Int64 = .max

    static func == (a: ProducerStates, b: ProducerStates) -> Bool { a.states == b.states }

    /// Anybody can invent producer ids. What is remembered of them guards against repetitions, which come within minutes: of more than so
    /// many in one partition those are forgotten that have been silent for longer.
    static let countMax = 50_000
    static let repetitionsEndMs: Int64 = 600_000
    /// So many at once are not remembered: another one has to wait, for to forget one could double what it repeats.
    static let countLimit = 200_000
    /// At so many it is tried to forget some.
    private var roomEnds = countMax
    /// Set whenever `countMax` makes idle producers expire early. The broker clears it when it has warned.
    var hasReachedCountMax = false

    var isEmpty: Bool { states.isEmpty }
    subscript(producerID: Int64) -> ProducerState? {
        get { states[producerID] }
        set { (states[producerID], idleSince) = (newValue, min(idleSince, newValue?.touchedAt ?? .max)) }
    }

    /// Whether a producer's batch may be appended.
    ///
    /// An unknown producer, or one whose records are all gone by retention, may begin with any sequence number
    /// (KIP-360). A new epoch begins with 0.
    /// - Parameter isBehindRefused: what was refused may still come, and must come first.
    /// - Parameter expiredAt: another replica may have forgotten a producer whose last timestamp is not later.
    func check(
        _ header: BatchHeader, _ transaction: AppendItem.Transaction, isBehindRefused: Bool = false, expiredAt: Int64 = .min,
        partition: TopicPartition, limit: @autoclosure () -> ProducerLimit = ProducerLimit(nil)
    ) -> Verdict {
        var verdict = check(header, transaction, partition, limit)
        if case .refused(.outOfOrderSequenceNumber, _) = verdict, mayLackBatches(before: header, expiredAt: expiredAt) { verdict = .accepted }
        if !isBehindRefused { return verdict }
        switch verdict {
        case .accepted where isNext(header), .unverified where isNext(header): return verdict
        case .accepted, .unverified, .refused(.outOfOrderSequenceNumber, _):
            return .refused(.notEnoughReplicas, "An earlier batch from this producer to \(partition) was rejected; retry the batches in order")
        case .duplicate, .refused: return verdict
        }
    }

    /// Whether removed batches can explain a gap in the sequence. Compaction keeps a producer's last batch only until the producer
    /// expires, so a later copy of the log may end that producer's history at an older batch.
    private func mayLackBatches(before header: BatchHeader, expiredAt: Int64) -> Bool {
        guard let state = states[header.producerID] else { return false }
        let isSameEpoch = header.producerEpoch == state.epoch
        if isSameEpoch, state.isSequenceUnknown { return true }
        let skipped = isSameEpoch ? (header.baseSequence &- state.lastSequence &- 1) & .max : header.baseSequence
        return state.lastTimestamp <= expiredAt && skipped < 1 << 30
            && (state.last?.lastOffset ?? state.lastMarker) + Int64(skipped) < incompleteBelow
    }

    /// Call for every batch that is copied or replayed, with the offset after the batch before it.
    @inline(__always)
    mutating func noteGap(from expected: Int64, to header: BatchHeader) {
        if header.recordCount == 0, header.producerID < 0 {
            incompleteBelow = header.nextOffset
        } else if header.baseOffset > expected {
            incompleteBelow = header.baseOffset
        }
    }

    /// Its producer is known, and has nothing between its last batch here and this one.
    private func isNext(_ header: BatchHeader) -> Bool {
        guard let state = states[header.producerID], state.epoch >= 0 else { return false }
        return header.baseSequence == (state.epoch == header.producerEpoch ? (state.lastSequence &+ 1) & .max : 0)
    }

    private func check(_ header: BatchHeader, _ transaction: AppendItem.Transaction, _ partition: TopicPartition, _ limit: () -> ProducerLimit) -> Verdict {
        let state = states[header.producerID]
        if let state, header.producerEpoch < state.epoch {
            return .refused(
                .invalidProducerEpoch,
                "Epoch of producer \(header.producerID) in \(partition) is \(header.producerEpoch), "
                    + "which is smaller than the last seen epoch \(state.epoch)")
        }
        if case .marker(let marker, let hasOwnEpoch) = transaction { return check(header, marker, hasOwnEpoch, state, partition) }
        if let verdict = checkTransaction(header, transaction, state, partition) { return verdict }
        if state == nil, let refusal = limit().refusal(count: states.count, in: partition) { return .refused(.notEnoughReplicas, refusal) }
        guard let state, header.baseSequence >= 0, state.epoch >= 0 else { return .accepted }
        if header.producerEpoch > state.epoch {
            return header.baseSequence == 0
                ? .accepted
                : outOfOrder(header, partition, "expected 0 for the new epoch \(header.producerEpoch)")
        }
        if let batch = state.duplicate(of: header) { return .duplicate(batch) }
        if header.baseSequence == (state.lastSequence &+ 1) & .max { return .accepted }
        return outOfOrder(header, partition, "\(state.lastSequence) (current end sequence number)")
    }

    /// A batch opens a transaction here only where the coordinator knows of it: it alone can end it (KIP-890).
    private func checkTransaction(
        _ header: BatchHeader, _ transaction: AppendItem.Transaction, _ state: ProducerState?, _ partition: TopicPartition
    ) -> Verdict? {
        let isOpen = state.map { $0.currentTransactionStart >= 0 } ?? false
        guard header.isTransactional else {
            if !isOpen { return nil }
            return .refused(
                .invalidTxnState, "Producer \(header.producerID) has an open transaction in \(partition) and cannot write non-transactional records")
        }
        if isOpen, state?.epoch == header.producerEpoch { return nil }
        if let batch = state?.duplicate(of: header) { return .duplicate(batch) }
        let lastMarker = state?.lastMarker ?? -1
        switch transaction {
        case .unverified where Canary.opensUnverified.isChosen: return nil
        case .unverified: return .unverified(lastMarker: lastMarker)
        // It may be another transaction by now that the coordinator spoke of.
        case .verified(let since) where since != lastMarker: return .unverified(lastMarker: lastMarker)
        case .added(let since) where since != lastMarker && state?.epoch == header.producerEpoch && state?.lastMarkerEndedOlderEpoch == false:
            return .unverified(lastMarker: lastMarker)
        case .verified, .added, .known, .marker: return nil
        }
    }

    /// - Parameter hasOwnEpoch: each transaction has an epoch of its own, and its marker begins the next one (KIP-890): who sends one twice
    ///   does not end the transaction after it.
    private func check(
        _ header: BatchHeader, _ marker: TransactionMarker, _ hasOwnEpoch: Bool, _ state: ProducerState?, _ partition: TopicPartition
    ) -> Verdict {
        guard let state else { return .accepted }
        if marker.coordinatorEpoch < state.coordinatorEpoch {
            return .refused(
                .transactionCoordinatorFenced,
                "The transaction marker for producer \(header.producerID) in \(partition) has coordinator epoch \(marker.coordinatorEpoch), "
                    + "which is older than the current epoch \(state.coordinatorEpoch)")
        }
        guard hasOwnEpoch, header.producerEpoch == state.epoch else { return .accepted }
        return .duplicate(ProducerBatch(lastSequence: -1, lastOffset: state.lastMarker, offsetDelta: 0, timestamp: state.lastTimestamp))
    }

    private func outOfOrder(_ header: BatchHeader, _ partition: TopicPartition, _ detail: String) -> Verdict {
        .refused(
            .outOfOrderSequenceNumber,
            "Out of order sequence number for producer \(header.producerID) in partition \(partition): "
                + "\(header.baseSequence) (incoming seq. number), \(detail)")
    }

    /// Takes a batch in that is (or is about to be) in the log, whether or not it keeps the rules.
    /// - Parameter marker: what a control batch says.
    /// - Returns: what it did to the producer's transaction.
    @discardableResult
    mutating func note(_ header: BatchHeader, _ marker: TransactionMarker? = nil, now: Timestamp) -> TransactionChange? {
        var previous: ProducerState?
        return note(header, marker, now: now, previous: &previous)
    }

    /// - Parameter previous: receives the producer's state before the batch.
    mutating func note(_ header: BatchHeader, _ marker: TransactionMarker?, now: Timestamp, previous: inout ProducerState?) -> TransactionChange? {
        if states.count >= roomEnds, states[header.producerID] == nil {
            _ = expire(now: now, limit: Self.repetitionsEndMs)
            hasReachedCountMax = true
            roomEnds = max(Self.countMax, states.count + Self.countMax / 4)
        }
        idleSince = min(idleSince, now.milliseconds)
        guard let index = states.index(forKey: header.producerID) else {
            previous = nil
            return Self.note(header, marker, now: now, in: &states[header.producerID, default: ProducerState()])
        }
        previous = states.values[index]
        return Self.note(header, marker, now: now, in: &states.values[index])
    }

    private static func note(_ header: BatchHeader, _ marker: TransactionMarker?, now: Timestamp, in state: inout ProducerState) -> TransactionChange? {
        var change: TransactionChange?
        let beginsEpoch = header.producerEpoch > state.epoch
        let isNew = state.epoch < 0
        if header.producerEpoch != state.epoch { state.begin(epoch: header.producerEpoch) }
        state.touchedAt = now.milliseconds
        if header.isControl {
            state.lastTimestamp = header.maxTimestamp
            if isNew { state.isSequenceUnknown = true }
            if let marker {
                (state.coordinatorEpoch, state.lastMarker) = (marker.coordinatorEpoch, header.baseOffset)
                state.lastMarkerEndedOlderEpoch = beginsEpoch && state.currentTransactionStart >= 0
                if state.currentTransactionStart >= 0 {
                    change = .ended(first: state.currentTransactionStart, marker: header.baseOffset)
                    state.currentTransactionStart = -1
                }
            }
        } else {
            // Compaction empties batches of decided transactions only, and earlier releases removed their markers.
            let hasRecords = header.recordCount > 0 || Canary.markerRemovedBeforeItsBatches.isChosen
            if header.isTransactional, hasRecords, state.currentTransactionStart < 0 {
                state.currentTransactionStart = header.baseOffset
                change = .began(at: header.baseOffset)
            }
            state.add(
                ProducerBatch(
                    lastSequence: header.lastSequence, lastOffset: header.lastOffset,
                    offsetDelta: header.lastOffsetDelta, timestamp: header.maxTimestamp))
        }
        return change
    }

    /// The first batch that any producer remembers. A snapshot lacks the position of a marker, so that may be anywhere.
    var firstOffset: Int64? { states.values.lazy.map { $0.batchCount > 0 ? $0[0].firstOffset : 0 }.min() }

    /// Where the open transactions began, rising.
    var openTransactions: [Int64] { states.values.map(\.currentTransactionStart).filter { $0 >= 0 }.sorted() }

    /// Forgets producers that have been silent for `limit` milliseconds and have no transaction open (KIP-854).
    /// - Returns: whether there were any.
    mutating func expire(now: Timestamp, limit: Int64, history: ClockHistory = .steady) -> Bool {
        // By the clock of the oldest producer. The next call finds those of a later period.
        let (before, cutoff) = (states.count, history.deletionTime(for: idleSince, at: now).milliseconds.subtracting(limit))
        guard idleSince <= cutoff else { return false }
        var (expiredEnd, firstKept, oldestKept) = (times.end(at: cutoff), Int64.max, Int64.max)
        states = states.filter { _, state in
            if state.currentTransactionStart >= 0 { return true }
            guard state.touchedAt > cutoff else {
                expiredEnd = max(expiredEnd, (state.last?.lastOffset ?? -1) + 1)
                return false
            }
            (firstKept, oldestKept) = (min(firstKept, state.last?.lastOffset ?? .max), min(oldestKept, state.touchedAt))
            return true
        }
        // After a clock was set back, a kept producer can precede an expired one.
        times.expireProducers(below: min(expiredEnd, firstKept))
        idleSince = oldestKept
        return states.count < before
    }

    /// A snapshot has no marker offsets, may lack append times, and may hold producers that have expired since.
    mutating func reopened(with producers: [LogSummary.Producer], endOffset: Offset) {
        let stored = exchange(&states, with: [:])
        for producer in producers {
            guard var state = stored[producer.id] else { continue }
            (state.touchedAt, idleSince) = (producer.touchedAt, min(idleSince, producer.touchedAt))
            // A verification that began before the last marker must not count (KIP-890).
            if state.coordinatorEpoch >= 0 { state.lastMarker = endOffset.value - 1 }
            states[producer.id] = state
        }
    }

    /// Call after `note` for a batch that is copied or replayed. A new replica thus holds no more producers than its source.
    mutating func dropIfExpired(after header: BatchHeader, in source: AppendTimes) {
        guard header.nextOffset <= source.expiredBelow, states[header.producerID]?.currentTransactionStart == -1 else { return }
        states[header.producerID] = nil
        times.expireProducers(below: header.nextOffset)
    }

    /// In no order: a log may have a hundred thousand, and is locked meanwhile.
    var summaries: [ProducerSummary] {
        states.map { id, state in
            ProducerSummary(
                producerID: id, producerEpoch: state.epoch, lastSequence: state.lastSequence,
                lastTimestamp: Timestamp(milliseconds: state.lastTimestamp),
                coordinatorEpoch: state.coordinatorEpoch,
                currentTransactionStart: Offset(state.currentTransactionStart))
        }
    }
}
