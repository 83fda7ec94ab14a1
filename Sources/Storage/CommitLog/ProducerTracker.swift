package import Records
package import Vocabulary

/// The producer state after a sequence of batches that is not a local log.
package struct ProducerTracker: Equatable, Sendable {
    package private(set) var offset: Offset
    var states: ProducerStates = ProducerStates()

    package init(at offset: Offset) { self.offset = offset }

    /// - Parameter times: of the log that the batch comes from.
    /// - Returns: the transaction that the batch aborts.
    package mutating func append(
        _ batch: RawSpan, _ header: BatchHeader, times: AppendTimes? = nil, now: Timestamp
    )
        -> AbortedTransaction?
    {
        states.noteGap(from: offset.value, to: header)
        offset = Offset(header.nextOffset)
        guard header.producerID >= 0 else { return nil }
        let marker = header.isControl ? TransactionMarker(batch, header) : nil
        let time: Timestamp = times?.time(of: header.lastOffset) ?? now
        defer { if let times { states.dropIfExpired(after: header, in: times) } }
        guard case .ended(let first, _)? = states.note(header, marker, now: time), marker?.isCommit == false
        else { return nil }
        return AbortedTransaction(producerID: header.producerID, firstOffset: Offset(first))
    }

    /// A state from which the batches between `start` and `offset` lead to this one again. It is not the exact state at
    /// `start`: a producer that writes later has forgotten its older batches and epochs.
    package func rewound(to start: Offset) -> ProducerTracker {
        guard start < offset else { return self }
        var earlier = ProducerTracker(at: start)
        for (id, state) in states.states {
            var kept = state
            kept.begin(epoch: state.epoch)
            for index in 0..<state.batchCount where state[index].lastOffset < start.value {
                kept.add(state[index])
            }
            if kept.currentTransactionStart >= start.value { kept.currentTransactionStart = -1 }
            if kept.batchCount > 0 || state.batchCount == 0 || kept.currentTransactionStart >= 0 {
                earlier.states[id] = kept
            }
        }
        return earlier
    }

    package mutating func skip(to end: Offset) { offset = max(offset, end) }

    package mutating func expire(afterMs limit: Int64, now: Timestamp, history: ClockHistory = .steady) {
        _ = states.expire(now: now, limit: limit, history: history)
    }

    /// What the remaining producers show of the ages of the batches.
    package var appendTimes: AppendTimes {
        let writers = states.states.values.filter { $0.batchCount > 0 }
        var (times, newest) = (AppendTimes(expiredBelow: states.firstOffset ?? offset.value), Int64(0))
        for (last, time) in writers.map({ ($0[$0.batchCount - 1].lastOffset, $0.touchedAt) }).sorted(by: <) {
            newest = max(newest, time)
            times.append(upTo: last + 1, at: Timestamp(milliseconds: newest))
        }
        return times
    }

    package var lastStableOffset: Offset { states.openTransactions.first.map { Offset($0) } ?? offset }

    /// Whether a producer that has not expired has used transactions.
    package var hasTransactions: Bool {
        states.states.values.contains { $0.coordinatorEpoch >= 0 || $0.currentTransactionStart >= 0 }
    }

    /// The producers with an open transaction, by id.
    package var openTransactions: [ProducerSummary] {
        states.summaries.filter { $0.currentTransactionStart >= 0 }.sorted { $0.producerID < $1.producerID }
    }

    package func encode(to out: inout FieldWriter) {
        out.put(zigzag: offset.value)
        out.put(data: ProducerSnapshot.encode(states))
        for id in states.states.keys.sorted() { out.put(zigzag: states[id]!.touchedAt) }
    }

    package init(from input: inout FieldReader) throws(FieldError) {
        offset = Offset(try input.zigzag64())
        guard let decoded = ProducerSnapshot.decode(try input.data() ?? [], now: 0) else {
            throw input.malformed("corrupt producer snapshot")
        }
        states = decoded
        for id in decoded.states.keys.sorted() { states[id]!.touchedAt = try input.zigzag64() }
    }
}
