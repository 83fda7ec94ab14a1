import Ports
import Records
import Vocabulary

/// What the log knows of its transactions: derived from the batches, like indexes and producers' states.
extension Log {
    /// Takes note of a producer's batch that the active segment gets next.
    @inline(__always)
    func note(_ header: BatchHeader, _ marker: TransactionMarker?, now: Timestamp) {
        guard let change = producerStates.note(header, marker, now: now) else { return }
        transactionChanges?.append(change)
        note(change, of: header, marker, in: active)
    }

    /// - Parameter segment: the one that has the batch.
    func note(_ change: TransactionChange, of header: BatchHeader, _ marker: TransactionMarker?, in segment: Segment) {
        transactions.note(change)
        guard case .ended(let first, let last) = change else { return }
        let stable = transactions.first(highWatermark: .max) ?? last + 1
        guard let marker, !marker.isCommit else { return }
        lastAborted = last
        segment.aborted.append(
            AbortedEntry(
                producerID: header.producerID, firstOffset: first, lastOffset: last,
                lastStableOffset: stable))
    }

    /// A later epoch of the producer was here already.
    package func isFenced(_ producerID: Int64, epoch: Int16) -> Bool { producerStates[producerID].map { $0.epoch > epoch } ?? false }

    /// Some transactions are open, or have ended lately.
    package var hasTransactions: Bool { transactions.count > 0 || !(transactionChanges?.isEmpty ?? true) }

    func showTransactions() {
        guard let changes = transactionChanges else {
            reader.show(transactions: producerStates.openTransactions, lastAborted: lastAborted)
            return transactionChanges = []
        }
        if changes.isEmpty { return }
        reader.note(changes, lastAborted: lastAborted)
        transactionChanges!.removeAll(keepingCapacity: true)
    }

    /// The log ends at `offset`, or nothing is known for sure of what stands behind: markers from there on are forgotten.
    func forgetAborted(from offset: Offset) throws(DiskError) {
        for segment in segments.reversed() where segment.abortedCount > 0 {
            // Its entries may never have been fsynced, so they are not read.
            if segment.baseOffset >= offset {
                try segment.aborted.truncate(toCount: 0, disk)
                continue
            }
            if let last = try segment.aborted.last(disk), last.lastOffset < offset.value { return }
            let kept = try segment.aborted.last(disk) { $0.lastOffset < offset.value }
            try segment.aborted.truncate(toCount: kept.map { $0.0 + 1 } ?? 0, disk)
        }
    }

    /// Looks up what `lastAborted` is to be.
    func findLastAborted() throws(DiskError) {
        let last = segments.last { $0.abortedCount > 0 }
        lastAborted = try last?.aborted.last(disk)?.lastOffset ?? -1
    }

    /// Makes the indexes of aborted transactions anew from all batches: one was lost, or is damaged.
    func rebuildAborted(now: Timestamp) throws(DiskError) {
        for segment in segments { try segment.aborted.truncate(toCount: 0, disk) }
        var states = ProducerStates()
        transactions = UnstableTransactions()
        try replayProducers(from: segments[0].baseOffset, into: &states, abortedFrom: 0, now: now)
    }

    /// Corrects producer state that was loaded from a snapshot at `end`. Compaction may have removed a transaction with its marker
    /// since, and earlier releases let an empty batch open one. No marker would ever end either.
    func verifyOpenTransactions(below end: Offset) throws(DiskError) {
        let open = producerStates.states.filter { $0.value.currentTransactionStart >= 0 }
        for (id, state) in open.sorted(by: { $0.key < $1.key }) where !Canary.markerRemovedBeforeItsBatches.isChosen {
            let start = Offset(state.currentTransactionStart)
            guard start >= segments[0].baseOffset || config.cleanupCompact else { continue }
            let first = try firstTransactionalBatch(of: id, from: start, below: end)
            producerStates[id]?.currentTransactionStart = first?.value ?? -1
        }
    }

    /// The base offset of the first one with records. It is `start` if corruption prevents the search.
    private func firstTransactionalBatch(of producerID: Int64, from start: Offset, below end: Offset) throws(DiskError) -> Offset? {
        for segment in segments[segmentIndex(for: start)...] where segment.baseOffset < end {
            var position: Int64
            do throws(LogError) { position = try place(of: max(start, segment.baseOffset), in: segment)?.position ?? segment.size } catch {
                if case .disk(let error) = error { throw error }
                return start
            }
            var scanner = BatchScanner(disk: disk, file: segment.log, end: segment.size)
            while position < segment.size {
                guard case .batch(let header) = try scanner.checkedHeader(at: position) else { return start }
                if header.baseOffset >= end.value { return nil }
                if header.producerID == producerID, header.isTransactional, header.recordCount > 0 { return Offset(header.baseOffset) }
                position += Int64(header.sizeInBytes)
            }
        }
        return nil
    }

    /// Takes in what the batches from `offset` on say of their producers.
    /// - Parameter abortedFrom: markers from there on are not in the indexes of aborted transactions yet.
    /// - Returns: how many bytes were walked.
    @discardableResult
    func replayProducers(
        from offset: Offset, into states: inout ProducerStates, abortedFrom: Offset, now: Timestamp
    ) throws(DiskError) -> Int64 {
        var walked: Int64 = 0
        guard offset < endOffset else { return 0 }
        var expected = offset.value
        for index in segmentIndex(for: offset)..<segments.count {
            let segment = segments[index]
            var position: Int64 = 0
            if offset > segment.baseOffset {
                do {
                    guard let place = try place(of: offset, in: segment) else { continue }
                    position = place.position
                } catch {
                    // A damaged batch below the recovery point: readers will be told; the state begins behind it.
                    if case .disk(let error) = error { throw error }
                    continue
                }
            }
            let start = position
            var scanner = BatchScanner(disk: disk, file: segment.log, end: segment.size)
            while case .batch(let header) = try scanner.header(at: position) {
                let at = position
                position += Int64(header.sizeInBytes)
                states.noteGap(from: expected, to: header)
                expected = header.nextOffset
                guard header.producerID >= 0, header.baseOffset >= offset.value, !Canary.forgetsProducers.isChosen else { continue }
                let marker = header.isControl ? try scanner.bytes(at: at, count: header.sizeInBytes).flatMap { TransactionMarker($0.bytes, header) } : nil
                guard let change = states.note(header, marker, now: now) else { continue }
                if header.baseOffset >= abortedFrom.value {
                    note(change, of: header, marker, in: segment)
                } else {
                    transactions.note(change)
                }
            }
            walked += position - start
            if segment !== active, !segment.aborted.isFlushed {
                if try segment.flushAborted(disk) { dirt.isDirectoryDirty = true }
                segment.aborted.dropTail()
                if let file = segment.aborted.file { dirt.add(file) }
            }
        }
        return walked
    }
}
