import CommitLog
import Loops
import Messages
import Partitions
import Ports
import Records
import Synchronization
import Vocabulary

/// The end of a burst: its batches go to their partitions' logs, and their producers are answered once they may be.
extension DataLoop {
    /// Appends what is staged, with one write per partition, and answers or waits.
    func flushProduce() {
        unpackingLeft = Self.unpackedBytesOfBurstMax
        if staging.isEmpty { return }
        for index in staging.groups.indices { appendGroup(index) }
        for pending in staging.pendings[..<staging.end] { finish(pending) }
        staging.clear()
        askForUnverified()
    }

    private func appendGroup(_ index: Int) {
        staging.groups[index].cut(to: staging.end)
        if staging.groups[index].items.isEmpty { return }  // All of it was withdrawn.
        markThoseBehindRefused(index)
        let partition = staging.groups[index].partition
        let appended = partition.append(
            &staging.groups[index].items, awaits: staging.groups[index].awaits, loop: id, now: now.timestamp)
        if let failure = appended.failure {
            if let error = failure.diskError { diskFailed(partition.disk, error) }
            let code = failure.code == .policyViolation ? codeOfFullDisk(partition) : failure.code
            for place in staging.groups[index].places {
                let pending = staging.pendings[place.pending]
                fail(pending, place.result, code, failure.message)
                if pending.acks == 0 { staging.end = min(staging.end, place.pending + 1) }
            }
            return wake(appended.wake, for: partition)
        }
        for (item, place) in zip(staging.groups[index].items, staging.groups[index].places) {
            note(item, staging.pendings[place.pending], place.result, partition, appended)
        }
        carryOut(appended, on: partition, byteCount: staging.groups[index].items.reduce(0) { $0 + $1.bytes.count })
    }

    /// What is to be done about records that were just written.
    func carryOut(_ appended: Partition.Appended, on partition: Partition, byteCount: Int) {
        partition.disk.took(byteCount)
        if partition.disk.journal != nil { journalWaits.add(partition, write: appended.journalWrite) }
        if let sync = appended.sync { emit(.sync(sync)) }
        if let range = appended.writeBack { emit(.writeBack(range)) }
        wakeFollowers(appended.followers, of: partition)
        wake(appended.wake, for: partition)
    }

    func note(
        _ item: AppendItem, _ pending: PendingProduce, _ result: Int, _ partition: Partition,
        _ appended: Partition.Appended
    ) {
        let required: Offset
        switch item.outcome {
        case .appended(let base, let time):
            pending.results[result].baseOffset = base
            pending.results[result].appendTime = time ?? .none
            required = base + Int64(item.header.lastOffsetDelta) + 1
            counters.produceBytes += UInt64(item.bytes.count)
            counters.produceRecords += UInt64(max(0, item.header.recordCount))
        case .duplicate(let base, let time):
            pending.results[result].baseOffset = base
            if item.header.timestampType == .logAppendTime { pending.results[result].appendTime = time }
            required = base + Int64(item.header.lastOffsetDelta) + 1
        case .refused(let code, let message):
            return item.isBehindRefused ? pending.fail(result, code, message) : fail(pending, result, code, message)
        case .unverified(let since): return verify(item, pending, result, partition, since: since)
        case .pending: invariantFailed("\(partition.id): a batch has no append result")
        }
        pending.results[result].startOffset = appended.startOffset
        if pending.acks == -1, required > appended.highWatermark {
            pending.results[result].required = required
            let place = acks.add(AckWait(pending: pending, result: result, required: required, cuts: appended.cuts), for: partition)
            pending.waits.append((place, result))
        }
    }

    func finish(_ pending: PendingProduce) {
        if pending.waits.isEmpty { return endProduce(pending) }
        if pending.timer != .none { return }
        let deadline = now.instant.adding(milliseconds: Int64(max(0, pending.timeoutMs)))
        pending.timer = timers.set(deadline, .produceTimeout(pending))
    }

    /// Answers, unless something of it is still waited for.
    func endProduce(_ pending: PendingProduce) {
        guard pending.waits.isEmpty, pending.othersAwaited == 0 else { return }
        if pending.acks == 0 { finishUnacknowledged(pending) } else { replyProduce(pending) }
    }

    /// Nothing is answered; a refused batch closes the connection, which is all the client will learn (as in Kafka).
    private func finishUnacknowledged(_ pending: PendingProduce) {
        count(ApiKey.produce.rawValue, receivedAt: pending.receivedAt)
        countErrors(of: pending)
        pending.connection.skipReply(pending.sequence)
        guard let failed = pending.results.first(where: { $0.error != .none }) else { return }
        refuse(
            pending.connection, "Closed a connection whose acks=0 batch was rejected.",
            [("error", failed.error.name), ("reason", failed.message ?? "")])
    }

    // MARK: - Waiting for the high watermark

    func synced(_ outcome: SyncOutcome) {
        let (partition, sync): (Partition, LogSync)
        switch outcome.owner {
        case .partition(let owner, let begun): (partition, sync) = (owner, begun)
        case .journal(let disk, let ticket): return journalWritten(disk, ticket, outcome.error)
        case .journalGrowth(let disk, let write): return journalGrew(disk, by: write, outcome.error)
        case .metadataLog, .snapshot: invariantFailed("a quorum fsync was misrouted to data loop \(id.index)")
        }
        if let error = outcome.error { return diskFailed(partition.disk, error) }
        let synced = partition.syncCompleted(sync, loop: id)
        if let error = synced.diskError { diskFailed(partition.disk, error) }
        if let next = synced.sync { emit(.sync(next)) }
        if partition.disk.isSettling.load(ordering: .relaxed) { emit(.post(.control(.synced([])))) }
        wake(synced.wake, for: partition)
    }

    /// Acknowledges what the high watermark has passed. The list is in the order of offsets.
    func acknowledge(_ partition: Partition, _ committed: Partition.Committed) {
        for (place, wait) in acks.removeAll(for: partition, while: { $0.required <= committed.highWatermark || $0.cuts != committed.cuts }) {
            wait.pending.results[wait.result].required = nil
            // Another led meanwhile, and has other records there.
            if wait.cuts != committed.cuts { fail(wait.pending, wait.result, .notLeaderOrFollower, "the leader of \(partition.id) has changed") }
            end(wait, at: place)
        }
    }

    /// This broker leads the partition no more: what waits there was not acknowledged, and never will be by us.
    func failAcks(_ partition: Partition, _ refusal: Partition.Failure) {
        for (place, wait) in acks.removeAll(for: partition) {
            fail(wait.pending, wait.result, refusal.code, refusal.message)
            end(wait, at: place)
        }
    }

    private func end(_ wait: AckWait, at place: WaitLists<AckWait>.Place) {
        let pending = wait.pending
        pending.waits.removeAll { $0.place == place }
        guard pending.waits.isEmpty else { return }
        timers.cancel(pending.timer)
        // More of it may be appended yet, and wait again.
        pending.timer = .none
        endProduce(pending)
    }

    func produceTimedOut(_ pending: PendingProduce) {
        for wait in pending.waits {
            acks.remove(wait.place)
            fail(pending, wait.result, .requestTimedOut, "not committed within \(pending.timeoutMs) ms")
        }
        pending.waits.removeAll()
        endProduce(pending)
    }
}
