import CommitLog
import HashTreeCollections
import Loops
import Metadata
import Partitions
import Vocabulary

/// What a fetch would be answered now.
struct FetchFound {
    struct Part {
        let slot: Int
        var read: Partition.Read
        /// Of a partition that another broker leads.
        var records: [UInt8] = []
    }
    /// Records, errors, and what else the client does not know yet.
    var parts: [Part] = []
    /// The partitions that were looked at, and how far each was.
    var seen: [(slot: Int, highWatermark: Offset)] = []
    /// What other brokers lead that are to be asked.
    var elsewhere: [(leader: BrokerID, slot: Int, topic: Topic)] = []
    /// What only files can tell that are not in memory: nothing is answered before that is known.
    var lookUps: [FetchLookUp] = []
    var byteCount = 0
    /// What counts for `minBytes`: what is cut for want of room fills that room, though batches stay whole.
    var filledBytes = 0
    /// Enough bytes, or something the client must know at once.
    var isDue = false
}

extension DataLoop {
    /// Looks at the partitions that may have something for the client. Those that turn out to have nothing leave the queue.
    func look(for wait: FetchWait) -> FetchFound {
        let set = wait.set
        let bytesMax = wait.maxBytes - wait.forwarded.byteCount
        var found = FetchFound()
        var needsReply = false
        var unknown = 0
        // Who was served comes last the next time, so that the first partitions do not starve the others.
        var served: [Int] = []
        for slot in set.takeQueue() {
            let left = max(0, min(bytesMax - found.byteCount, Int(set[slot].maxBytes)))
            if found.byteCount > 0, found.byteCount >= bytesMax {
                set.enqueue(slot)
                continue
            }
            let isFirst = found.byteCount == 0 && wait.forwarded.byteCount == 0
            let read = read(slot, wait, maxBytes: left, minOneBatch: isFirst)
            let entry = set[slot]
            counters.fetchLooks += 1
            // A follower may not have come so far as the client has, who does not know that it reads from one.
            let isBeyond = read.error == .offsetOutOfRange && entry.partition?.isLed == false
            if read.error == .notLeaderOrFollower || isBeyond, let topic = topic(entry.topic),
                case .to(let leader) = route(to: topic.id, entry.index, for: wait.connection)
            {
                found.elsewhere.append((leader, slot, topic))
                continue
            }
            if let lookUp = read.lookUp, let partition = entry.partition {
                found.lookUps.append(
                    FetchLookUp(slot: slot, partition: partition, offset: entry.fetchOffset, lookUp: lookUp))
                set.enqueue(slot)
                continue
            }
            if entry.partition == nil, read.error != .notLeaderOrFollower {
                // It may come up yet: the others are waited for meanwhile.
                unknown += 1
                set.enqueue(slot)
                found.parts.append(FetchFound.Part(slot: slot, read: read))
                continue
            }
            found.seen.append((slot, read.highWatermark))
            let bytes = read.slice?.byteCount ?? 0
            let hasMore = read.error == .none && entry.fetchOffset < read.bound
            found.byteCount += bytes
            found.filledBytes += read.slice?.isCut ?? hasMore ? max(left, bytes) : bytes
            // A reader that is behind by a segment gets what there is: the rest of this one will not grow.
            let isElsewhere = read.preferredReplica != .none
            if read.error != .none || read.diverging != nil || read.slice?.hasSuccessor ?? false || isElsewhere { needsReply = true }
            let isNews = wait.isIncremental && entry.isNews(read)
            if read.slice != nil || read.error != .none || read.diverging != nil || isNews || isElsewhere {
                found.parts.append(FetchFound.Part(slot: slot, read: read))
            } else if !hasMore {
                continue  // Quiet.
            }
            if read.slice == nil { set.enqueue(slot) } else { served.append(slot) }
        }
        for slot in served { set.enqueue(slot) }
        found.isDue = needsReply || found.filledBytes >= wait.minBytes || unknown == set.count
        return found
    }

    /// An answer in full has every partition, in the order in which they were asked for.
    func allParts(_ wait: FetchWait, _ found: FetchFound) -> [FetchFound.Part] {
        var known = [Int: Int]()
        if found.parts.count < wait.set.count {
            known.reserveCapacity(found.parts.count)
        }
        for (index, part) in found.parts.enumerated() { known[part.slot] = index }
        return wait.set.entries.indices.compactMap { slot in
            guard wait.set.entries[slot] != nil else { return nil }
            if let index = known[slot] { return found.parts[index] }
            return FetchFound.Part(slot: slot, read: read(slot, wait, maxBytes: 0, minOneBatch: false))
        }
    }

    func read(_ slot: Int, _ wait: FetchWait, maxBytes: Int, minOneBatch: Bool) -> Partition.Read {
        let entry = wait.set[slot]
        func read(_ partition: Partition) -> Partition.Read {
            if let refusal = refusal(ofFollower: wait, partition, entry.currentLeaderEpoch) { return Partition.Read(error: refusal) }
            var read = partition.read(
                from: entry.fetchOffset, maxBytes: maxBytes, minOneBatch: minOneBatch, isolation: wait.isolation,
                currentEpoch: entry.currentLeaderEpoch, lastFetchedEpoch: entry.lastFetchedEpoch,
                followerWillDo: wait.version >= 11 && wait.set.follower == nil)
            if let better = preferredReplica(of: partition, for: wait, read) {
                read.preferredReplica = better
                (read.slice, read.lookUp) = (nil, nil)
            }
            guard let lookUp = read.lookUp else { return read }
            var outcome = Result(running: lookUp, mayWait: false)
            // Looked up already, and gone from memory again.
            if outcome.wouldWait, let known = wait.lookedUp[slot], known.wanted.partition === partition,
                known.wanted.offset == entry.fetchOffset
            {
                outcome = known.outcome
            }
            if !outcome.wouldWait { read.found(outcome) }
            if read.isDamaged { emit(.post(.control(.suspected(partition, from: entry.fetchOffset)))) }
            return read
        }
        var found = entry.partition.map(read)
        if found == nil || found!.error != .none {
            // It may have come up since, or another taken its place: a topic made anew under its name.
            let topic = topic(entry.topic)
            let current = topic?.partition(entry.index)
            if current !== entry.partition {
                if let place = entry.place { unwatch(place, of: wait.set) }
                wait.set[slot].place = nil
                wait.set[slot].partition = current
                found = current.map(read)
            }
            guard found != nil else {
                if wait.set.follower == nil { return Partition.Read(error: error(forMissing: entry.index, of: entry.topic)) }
                // A follower may create its log before the leader does. As an unknown partition it is looked up again.
                return Partition.Read(error: topic?.error(without: entry.index) ?? missing(entry.topic))
            }
        }
        // Clients from before zstd (KIP-110).
        if wait.version < 10, found!.error == .none, topic(entry.topic)?.isStoredInZstd ?? false {
            return Partition.Read(error: .unsupportedCompressionType)
        }
        return found!
    }

    /// Who copies must be one of the partition's replicas; a leader that knows nothing of it may have older news.
    private func refusal(ofFollower wait: FetchWait, _ partition: Partition, _ epoch: LeaderEpoch) -> ErrorCode? {
        guard let follower = wait.set.follower, partition.refusalToWrite(inSyncMin: 0) == nil else { return nil }
        if !partition.isFollower(follower) { return epoch == .unknown ? .notLeaderOrFollower : .unknownLeaderEpoch }
        let known = topology.image.brokers[follower]?.epoch ?? -1
        return wait.replicaEpoch >= 0 && wait.replicaEpoch < known ? .notLeaderOrFollower : nil
    }

    /// One in the consumer's rack, where this broker leads and is in another (KIP-392, `replica.selector.class`).
    private func preferredReplica(of partition: Partition, for wait: FetchWait, _ read: Partition.Read) -> BrokerID? {
        guard !wait.rackID.isEmpty, wait.set.follower == nil, read.error == .none, wait.rackID.exact != broker.config.rack?.exact,
            broker.config.sendsConsumersToTheirRack, partition.refusalToWrite(inSyncMin: 0) == nil,
            let state = topology.image.partition(partition.topicID, partition.id.partition)
        else { return nil }
        return state.isr.first { id in
            id != broker.config.nodeID && topology.image.brokers[id].map { $0.rack?.exact == wait.rackID.exact && !$0.isFenced } ?? false
        }
    }

    private func topic(_ key: FetchRequestFrame.TopicKey) -> Topic? {
        switch key {
        case .name(let name): topology.topic(named: name.text)
        case .id(let id): topology.topic(id: id)
        }
    }

    private func error(forMissing index: Int32, of key: FetchRequestFrame.TopicKey) -> ErrorCode {
        switch key {
        case .name(let name): topology.error(forMissing: index, ofTopicNamed: name.text)
        case .id(let id): topology.error(forMissing: index, ofTopicID: id)
        }
    }

    private func missing(_ key: FetchRequestFrame.TopicKey) -> ErrorCode {
        if case .id = key { return .unknownTopicId }
        return .unknownTopicOrPartition
    }
}
