import BrokerRuntime
import CommitLog
import Partitions
import Requests
import Vocabulary

/// Collects what a consumer's fetch would return now.
struct ConsumerFetches {
    let loop: LoopEnvironment
    let reader: PartitionReader

    /// Reads the queued partitions. Those without anything new leave the queue until they change.
    func collect(_ wait: FetchWait) -> FetchFound {
        let set = wait.set
        let bytesMax = wait.maxBytes - wait.forwarded.byteCount
        var found = FetchFound()
        wait.remote.loadingBytes = 0
        // For `minBytes`, a partition that reaches its limit counts as that limit, although batches stay whole.
        var filledBytes = 0
        var unknownCount = 0
        for slot in set.takeQueue() {
            if found.byteCount > 0, found.byteCount >= bytesMax {
                set.enqueue(slot)
                continue
            }
            let limit = max(0, min(bytesMax - found.byteCount, Int(set[slot].maxBytes)))
            let read = reader.read(
                slot, of: wait, maxBytes: limit, minOneBatch: found.byteCount + wait.forwarded.byteCount == 0)
            let (fetchOffset, isDenied) = (set[slot].fetchOffset, set[slot].decision == .denied)
            loop.counters.fetchLooks += 1
            if read.error != .none, let (leader, topic) = leaderToForward(set[slot], read.error, wait) {
                found.remote.append((leader, slot, topic))
                continue
            }
            if read.isRemote {
                let isServed = RemoteFetches(loop: loop).collect(
                    read, slot, of: wait, maxBytes: limit,
                    minOneBatch: found.byteCount + wait.forwarded.byteCount == 0, into: &found)
                if isServed { found.served.append(slot) }
                set.enqueue(slot)
                continue
            }
            if let lookUp = read.lookUp, let partition = set[slot].partition {
                if found.lookUps.isEmpty { found.bytesBeforeLookUps = found.byteCount }
                found.lookUps.append(
                    FetchLookUp(slot: slot, partition: partition, offset: fetchOffset, lookUp: lookUp))
                set.enqueue(slot)
                continue
            }
            if read.error != .notLeaderOrFollower && set[slot].partition == nil || isDenied {
                // It may be created or permitted soon, so the request keeps waiting for the other partitions.
                unknownCount += 1
                set.enqueue(slot)
                found.parts.append(FetchFound.Part(slot: slot, read: read))
                continue
            }
            found.seen.append((slot, read.highWatermark))
            let slice = read.slice.map {
                (bytes: $0.byteCount, isFull: $0.isCut, hasSuccessor: $0.hasSuccessor)
            }
            let bytes = slice?.bytes ?? 0
            let hasMore = read.error == .none && fetchOffset < read.bound
            found.byteCount += bytes
            filledBytes += slice?.isFull ?? hasMore ? max(limit, bytes) : bytes
            let isUrgent = read.error != .none || read.diverging != nil || read.preferredReplica != .none
            // A closed segment will not grow, so waiting cannot add bytes.
            if isUrgent || slice?.hasSuccessor == true { found.isDue = true }
            if isUrgent || slice != nil || wait.isIncremental && set[slot].isNews(read) {
                found.parts.append(FetchFound.Part(slot: slot, read: read))
                if EmptyBatches.areHidden(from: wait) {
                    EmptyBatches.hide(inLocal: &found.parts[found.parts.count - 1], of: wait)
                }
            } else if !hasMore {
                // A full response has every partition, and would read this one again.
                if !wait.isIncremental { found.parts.append(FetchFound.Part(slot: slot, read: read)) }
                continue
            }
            if slice != nil { found.served.append(slot) }
            set.enqueue(slot)
        }
        if filledBytes >= wait.minBytes || unknownCount == set.count { found.isDue = true }
        return found
    }

    /// For a partition that the response has no room for. Its leader is not asked, so its offsets are unknown.
    func readNothing(_ slot: Int, of wait: FetchWait) -> Partition.Read {
        let read = reader.read(slot, of: wait, maxBytes: 0, minOneBatch: false)
        let isRemote = wait.set.follower == nil && leaderToForward(wait.set[slot], read.error, wait) != nil
        return isRemote ? Partition.Read() : read
    }

    /// The leader, if the error is only about this broker's replica and the client cannot go there itself.
    private func leaderToForward(_ entry: FetchSet.Entry, _ error: ErrorCode, _ wait: FetchWait) -> (
        BrokerID, Topic
    )? {
        // A follower may lag behind the client, which does not know that it reads from one.
        let isLocal =
            [.notLeaderOrFollower, .kafkaStorageError].contains(error)
            || error == .offsetOutOfRange && entry.partition?.isLed == false
        guard isLocal, loop.routes.forwards(for: wait.context.origin), let topic = reader.topic(entry.topic),
            case .to(let leader) = loop.routes.hop(toLeaderOf: topic.id, entry.index)
        else { return nil }
        return (leader, topic)
    }
}
