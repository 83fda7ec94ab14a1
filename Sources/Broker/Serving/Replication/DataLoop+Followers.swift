import CommitLog
import HashTreeCollections
import Loops
import Metadata
import Partitions
import Vocabulary

/// What other brokers copy from here.
extension DataLoop {
    /// What a follower says of itself in its request, partition by partition. Counts before anything else is looked at.
    func take(reportsOf wait: FetchWait, replicaEpoch: Int64) {
        guard let follower = wait.set.follower else { return }
        let reports = wait.set.takeReports()
        // Of a process that is no more, or not told in our way: it may read, and is not counted on.
        guard wait.connection.client.isFromPeer else { return }
        guard replicaEpoch >= 0, let registration = topology.image.brokers[follower], replicaEpoch == registration.epoch else {
            if replicaEpoch >= 0 { for slot in reports { wait.set.reportAgain(slot) } }
            return
        }
        for slot in reports {
            let entry = wait.set[slot]
            guard let durable = entry.durable, let partition = partition(of: entry) else { continue }
            if entry.isSuspect {
                wait.set[slot].isSuspect = false
                emit(.post(.control(.suspected(partition, from: entry.fetchOffset))))
            }
            let heard = partition.heard(
                FollowerReport(
                    end: entry.fetchOffset, durable: durable, start: entry.startOffset, brokerEpoch: replicaEpoch,
                    isBrokerActive: registration.isActive),
                of: follower, currentEpoch: entry.currentLeaderEpoch, lastFetchedEpoch: entry.lastFetchedEpoch, at: now.instant)
            if let proposal = heard.proposal { emit(.post(.control(.isrProposed(proposal)))) }
            if heard.isDueAgain { wait.set.reportAgain(slot) }
            wake(heard.wake, for: partition)
        }
    }

    /// Looks at the partitions that may have something for a follower. One that was answered rests until the follower names it again.
    func lookForFollower(_ wait: FetchWait, _ follower: BrokerID) -> FetchFound {
        let set = wait.set
        var found = FetchFound()
        let mayBeThrottled = broker.throttles.leader.isLimited
        let free = broker.throttles.leader.nextFree(after: now.instant)
        var isHeldBack = false
        for slot in set.takeQueue() {
            if found.byteCount >= wait.maxBytes {
                set.enqueue(slot)
                continue
            }
            let isThrottled = mayBeThrottled && isThrottled(set[slot], follower)
            if isThrottled, free != nil {
                isHeldBack = true
                set.enqueue(slot)
                continue
            }
            let left = min(wait.maxBytes - found.byteCount, Int(set[slot].maxBytes))
            let read = read(slot, wait, maxBytes: max(0, left), minOneBatch: found.byteCount == 0)
            if let lookUp = read.lookUp, let partition = set[slot].partition {
                found.lookUps.append(
                    FetchLookUp(slot: slot, partition: partition, offset: set[slot].fetchOffset, lookUp: lookUp))
                set.enqueue(slot)
                continue
            }
            if read.slice != nil || read.error != .none || read.diverging != nil {
                found.byteCount += read.slice?.byteCount ?? 0
                if isThrottled { broker.throttles.leader.charge(read.slice?.byteCount ?? 0, at: now.instant) }
                found.parts.append(FetchFound.Part(slot: slot, read: read))
                found.isDue = true
                set.rest(slot)
            } else {
                let isNews = wait.isIncremental && set[slot].isNews(read)
                if isNews {
                    found.parts.append(FetchFound.Part(slot: slot, read: read))
                    // What was deleted must not come back with another leader, and somebody waits for that.
                    let hasLessNow = set[slot].toldStartOffset >= 0 && set[slot].toldStartOffset != read.startOffset
                    if hasLessNow || mayTellNews(wait) { found.isDue = true }
                }
                // News wait for the next answer; and there may have been no room for the next batch. Nothing else would tell
                // the follower when the last records are committed.
                if isNews || min(set[slot].fetchOffset, read.highWatermark) < read.bound { set.enqueue(slot) }
                found.seen.append((slot, read.bound))
            }
        }
        if found.isDue { set.toldAt = now.instant }
        if isHeldBack, let free, !wait.hasNews {
            wait.hasNews = true
            _ = timers.set(free, .newsDue(wait))
        }
        return found
    }

    /// Who catches up may have to do so slowly (KIP-73).
    private func isThrottled(_ entry: FetchSet.Entry, _ follower: BrokerID) -> Bool {
        guard let partition = entry.partition, let config = topology.topic(id: partition.topicID)?.config else { return false }
        return config.throttledLeaders.contains(partition.id.partition, on: broker.config.nodeID) && !isInSync(follower, partition.key)
    }

    /// Who reads from a follower sees what is committed once it knows: so it is told at once, but not more often than is worth it. Where nobody
    /// is sent there, it hears with the next records, or when its wait is over.
    private func mayTellNews(_ wait: FetchWait) -> Bool {
        guard broker.config.sendsConsumersToTheirRack else { return false }
        let due = wait.set.toldAt.adding(milliseconds: Self.newsEveryMs)
        if now.instant >= due { return true }
        if !wait.hasNews {
            wait.hasNews = true
            _ = timers.set(due, .newsDue(wait))
        }
        return false
    }

    private static let newsEveryMs: Int64 = 3

    func tellNews(_ wait: FetchWait) {
        wait.hasNews = false
        if !wait.isAnswered, !wait.isLookingUp { proceed(wait) }
    }

    /// Notes for the quiet ones that this loop wants to hear when they grow.
    func watchGrowth(_ wait: FetchWait, _ found: FetchFound) {
        var grown: [Partition] = []
        let isReadFrom = broker.config.sendsConsumersToTheirRack
        for (slot, end) in found.seen {
            guard let partition = wait.set[slot].partition else { continue }
            if wait.set[slot].place == nil {
                wait.set[slot].place = growths.add(FetchInterest(set: wait.set, slot: slot), for: partition)
            }
            if partition.awaitGrowth(by: id, isReadFrom: isReadFrom) != end { grown.append(partition) }
        }
        if !grown.isEmpty { emit(.post(.data(.grew(grown), to: id))) }
    }

    /// These partitions have more records: followers that wait are answered, each once.
    func serveFollowers(of partitions: [Partition]) {
        stir(partitions.flatMap { growths.removeAll(for: $0).map(\.wait) })
    }

    /// A partition's high watermark has moved: followers are told, all of a turn's at its end.
    func noteForFollowers(_ partition: Partition) {
        if !growths.isEmpty(for: partition) { grownLogs[id, default: []].append(partition) }
    }

    /// Those loops have followers that wait for the partition to grow. They are told at the end of the turn: then all that came in it goes
    /// with one answer.
    func wakeFollowers(_ loops: UInt64, of partition: Partition) {
        var bits = loops
        while bits != 0 {
            grownLogs[LoopID(bits.trailingZeroBitCount), default: []].append(partition)
            bits &= bits - 1
        }
    }

    private func partition(of entry: FetchSet.Entry) -> Partition? {
        guard case .id(let id) = entry.topic else { return entry.partition }
        return topology.topic(id: id)?.partition(entry.index)
    }
}
