import BrokerRuntime
import CommitLog
import HashTreeCollections
import Metadata
import Partitions
import Replication
import Requests
import Vocabulary

/// The leader's side of replication: records the followers' progress, and collects what to send them.
struct FollowerFetches {
    /// The least time between two responses that only update high watermarks.
    private static let updateIntervalMs: Int64 = 3

    let loop: LoopEnvironment
    let reader: PartitionReader
    let writer: PartitionWriter
    let servesFromFollowers: Bool

    /// Must run before the request reads anything, because it can advance the high watermark.
    func recordProgress(of follower: BrokerID, _ wait: FetchWait) {
        let set = wait.set
        let reports = set.takeReports()
        // Any client may fetch as a replica, but only a registered broker counts.
        guard wait.isFromPeer, wait.replicaEpoch >= 0 else { return }
        guard let registration = loop.topology.image.brokers[follower],
            registration.epoch == wait.replicaEpoch
        else {
            for slot in reports { set.reportAgain(slot) }
            return
        }
        for slot in reports {
            let entry = set[slot]
            guard let durable = entry.durable, let partition = partition(of: entry) else { continue }
            if entry.isSuspect {
                set[slot].isSuspect = false
                loop.post(.control(ReplicaFault.suspected(partition, from: entry.fetchOffset)))
            }
            let report = FollowerReport(
                end: entry.fetchOffset, durable: durable, start: entry.startOffset,
                brokerEpoch: wait.replicaEpoch,
                isBrokerActive: registration.isActive)
            let result = partition.followerFetched(
                report, of: follower, currentEpoch: entry.currentLeaderEpoch,
                lastFetchedEpoch: entry.lastFetchedEpoch, at: loop.now)
            if let proposal = result.proposal { loop.post(.control(proposal)) }
            if result.isDueAgain { set.reportAgain(slot) }
            writer.wake(result.wake, for: partition)
        }
    }

    /// Reads the queued partitions. Unless it streams, one that returns records is not read again until the follower
    /// names it.
    func collect(for follower: BrokerID, _ wait: FetchWait) -> FetchFound {
        let (set, throttle, now) = (wait.set, loop.broker.throttles.leader, loop.now)
        let throttledUntil = throttle.nextFree(after: now)
        let moveRates = loop.broker.throttles.moves.rates(to: follower)
        var (found, charges) = (FetchFound(), ThrottleCharges())
        set.enqueueDeferred(ifDueAt: now)
        for slot in set.takeQueue() {
            if found.byteCount >= wait.maxBytes {
                set.enqueue(slot)
                continue
            }
            let isThrottled = throttle.isLimited && isThrottled(set[slot], follower)
            let moveRate = moveRates.flatMap { rates in set[slot].partition.flatMap { rates[$0.id] } }
            // Producers would feel the delay of a new replica that is about to join the ISR.
            if let until = charges.nextFree(of: moveRate, after: now) ?? (isThrottled ? throttledUntil : nil),
                moveRate == nil || set[slot].partition?.commitsWait(for: follower) != true
            {
                found.recheckAt = Instant.earliest(found.recheckAt, until)
                set.enqueue(slot)
                continue
            }
            let limit = max(0, min(wait.maxBytes - found.byteCount, Int(set[slot].maxBytes)))
            let read = reader.read(slot, of: wait, maxBytes: limit, minOneBatch: found.byteCount == 0)
            if let lookUp = read.lookUp, let partition = set[slot].partition {
                found.lookUps.append(
                    FetchLookUp(
                        slot: slot, partition: partition, offset: set[slot].readOffset, lookUp: lookUp))
                set.enqueue(slot)
            } else if read.slice != nil || read.error != .none || read.diverging != nil {
                found.byteCount += read.slice?.byteCount ?? 0
                if isThrottled { charges.add(read.slice?.byteCount ?? 0, to: throttle) }
                if let moveRate { charges.add(read.slice?.byteCount ?? 0, to: moveRate) }
                found.parts.append(FetchFound.Part(slot: slot, read: read))
                found.isDue = true
                set.rest(slot)
            } else {
                addWithoutRecords(read, slot, of: wait, to: &found)
            }
        }
        // After look-ups, everything is read again. A charge now would throttle that pass, and nothing would be sent.
        guard found.lookUps.isEmpty else { return found }
        charges.apply(at: now)
        if found.isDue { set.toldAt = now }
        return found
    }

    private func addWithoutRecords(
        _ read: Partition.Read, _ slot: Int, of wait: FetchWait, to found: inout FetchFound
    ) {
        let entry = wait.set[slot]
        let hasChanged = wait.isIncremental && entry.isNews(read)
        if hasChanged {
            found.parts.append(FetchFound.Part(slot: slot, read: read))
            // DeleteRecords waits until the followers have the new log start offset.
            if entry.toldStartOffset >= 0, entry.toldStartOffset != read.startOffset {
                found.isDue = true
            } else if servesFromFollowers {
                // Consumers at the follower wait for its high watermark. Otherwise the next response carries it.
                let due = wait.set.toldAt.adding(milliseconds: Self.updateIntervalMs)
                if loop.now >= due {
                    found.isDue = true
                } else {
                    found.recheckAt = Instant.earliest(found.recheckAt, due)
                }
            }
        }
        // The slot stays queued while a batch did not fit or records are uncommitted: no append may follow to wake it.
        let isUncommitted = read.highWatermark < read.bound
        if hasChanged || entry.readOffset < read.bound
            || isUncommitted && servesFromFollowers
        {
            wait.set.enqueue(slot)
        } else if isUncommitted {
            wait.set.enqueueLater(slot)
        }
        found.seen.append((slot, read.bound))
    }

    /// KIP-73.
    private func isThrottled(_ entry: FetchSet.Entry, _ follower: BrokerID) -> Bool {
        guard let partition = entry.partition, let topic = loop.topic(id: partition.topicID) else {
            return false
        }
        return topic.config.throttledLeaders.contains(partition.id.partition, on: loop.nodeID)
            && loop.topology.image.partitions[partition.key]?.isr.contains(follower) != true
    }

    private func partition(of entry: FetchSet.Entry) -> Partition? {
        guard case .id(let id) = entry.topic else { return entry.partition }
        return loop.topic(id: id)?.partition(entry.index)
    }
}

/// What a response will cost each throttle, if it is sent.
private struct ThrottleCharges {
    private var charges: [(rate: ByteRate, byteCount: Int)] = []

    mutating func add(_ byteCount: Int, to rate: ByteRate) {
        guard let index = charges.firstIndex(where: { $0.rate === rate }) else {
            return charges.append((rate, byteCount))
        }
        charges[index].byteCount += byteCount
    }

    func nextFree(of rate: ByteRate?, after now: Instant) -> Instant? {
        guard let rate else { return nil }
        let delayMs = rate.delayMs(for: charges.first { $0.rate === rate }?.byteCount ?? 0)
        return rate.nextFree(after: now) ?? (delayMs > 0 ? now.adding(milliseconds: delayMs) : nil)
    }

    func apply(at now: Instant) {
        for (rate, byteCount) in charges { rate.charge(byteCount, at: now) }
    }
}
