import BrokerRuntime
import CommitLog
import HashTreeCollections
import Metadata
import Partitions
import Ports
import Requests
import Vocabulary

/// Reads one partition of a fetch, without blocking on the disk.
final class PartitionReader {
    private let loop: LoopEnvironment
    private let watches: FetchWatches
    private let authorizer: FetchAuthorizer?

    init(loop: LoopEnvironment, watches: FetchWatches, authorizer: FetchAuthorizer?) {
        self.authorizer = authorizer
        self.loop = loop
        self.watches = watches
    }

    func read(_ slot: Int, of wait: FetchWait, maxBytes: Int, minOneBatch: Bool) -> Partition.Read {
        if let error = authorizer?.denial(of: slot, in: wait) { return Partition.Read(error: error) }
        guard let partition = wait.set[slot].partition else {
            return readReplacement(slot, wait, maxBytes, minOneBatch, previous: nil)
        }
        let found = read(partition, slot, wait, maxBytes, minOneBatch)
        if found.error == .none { return found }
        return readReplacement(slot, wait, maxBytes, minOneBatch, previous: found)
    }

    /// The replica may have been created or replaced since the entry was resolved.
    private func readReplacement(
        _ slot: Int, _ wait: FetchWait, _ maxBytes: Int, _ minOneBatch: Bool, previous: Partition.Read?
    ) -> Partition.Read {
        let entry = wait.set[slot]
        let topic = topic(entry.topic)
        let current = topic?.partition(entry.index)
        if current !== entry.partition {
            if let place = entry.place { watches.remove(place, of: wait.set) }
            (wait.set[slot].place, wait.set[slot].partition) = (nil, current)
            if let current { return read(current, slot, wait, maxBytes, minOneBatch) }
        } else if let previous {
            return previous
        }
        return Partition.Read(
            error: error(forMissing: entry, in: topic, isFollower: wait.set.follower != nil))
    }

    func topic(_ key: FetchRequestFrame.TopicKey) -> Topic? {
        switch key {
        case .name(let name): loop.topic(named: name.text)
        case .id(let id): loop.topic(id: id)
        }
    }

    private func read(
        _ partition: Partition, _ slot: Int, _ wait: FetchWait, _ maxBytes: Int, _ minOneBatch: Bool
    ) -> Partition.Read {
        let cursor = wait.set[slot].cursor
        if let error = followerError(wait, partition, cursor.epoch) {
            return Partition.Read(error: error)
        }
        var read = partition.read(
            from: cursor.offset, maxBytes: maxBytes, minOneBatch: minOneBatch, isolation: wait.isolation,
            currentEpoch: cursor.epoch, lastFetchedEpoch: cursor.lastEpoch,
            // An HTTP client expects to read what it has just written, and a follower's high watermark lags.
            followerWillDo: wait.version >= 11 && wait.set.follower == nil && !wait.context.origin.isHTTP,
            // A consumer stays with the follower in its rack for minutes, however far that falls behind.
            requiresISR: !wait.rackID.isEmpty)
        // A consumer that has missed the deletion must not reset its position while the records return.
        if read.error == .offsetOutOfRange, wait.set.follower == nil, cursor.offset > read.highWatermark,
            loop.topology.image.awaitsPositions(partition.id.topic)
        {
            read.error = .offsetNotAvailable
        }
        if !wait.rackID.isEmpty, read.error == .none, let replica = preferredReplica(of: partition, for: wait)
        {
            (read.preferredReplica, read.slice, read.lookUp, read.isRemote) = (replica, nil, nil, false)
        }
        guard var lookUp = read.lookUp else { return consume read }
        if !wait.verified.isEmpty { lookUp.verified = wait.verified[slot] }
        lookUp.findsNextOffset = cursor.isStreaming
        if EmptyBatches.areHidden(from: wait) { lookUp.avoidAdjacentEmptyBatches() }
        var outcome = runInline(lookUp, for: wait)
        // The pages that were read for it may have been evicted again.
        if outcome.wouldWait, let known = wait.lookedUp[slot], known.wanted.partition === partition,
            known.wanted.offset == cursor.offset
        {
            outcome = known.outcome
            // Earlier partitions have used up the room since, or the segment is gone.
            if case .success(let slice?) = outcome,
                slice.byteCount > maxBytes && !minOneBatch || !known.wanted.lookUp.isCurrent(slice)
            {
                outcome = .success(nil)
            }
        }
        // Compaction or retention has replaced the segment. The consumer fetches again, and needs no new metadata.
        if case .failure(.stale) = outcome, wait.set.follower == nil { outcome = .success(nil) }
        if outcome.wouldWait { read.lookUp = lookUp } else { read.found(outcome) }
        if read.isDamaged { loop.post(.control(ReplicaFault.suspected(partition, from: cursor.offset))) }
        // Clients retry a storage error silently, which is right only if another replica can repair the batch.
        if case .failure(.corrupted) = outcome,
            loop.topology.image.partition(partition.topicID, partition.id.partition)?.hasSoleCopy(
                on: loop.nodeID) == true
        {
            read.error = .corruptMessage
        }
        return read
    }

    private func runInline(_ lookUp: LogLookUp, for wait: FetchWait) -> Result<LogSlice?, LogError> {
        guard
            !lookUp.verifiesChecksums || lookUp.verified != nil
                || wait.inlineBytesLeft > 0 && !wait.isCold(at: loop.now)
        else {
            return .failure(.disk(DiskError(.wouldWait, "read", "")))
        }
        let outcome = Result(running: lookUp, mayWait: false)
        if case .success(let slice?) = outcome {
            if lookUp.verifiesChecksums {
                wait.inlineBytesLeft -= max(0, slice.byteCount - (lookUp.verified?.byteCount ?? 0))
            }
        } else if outcome.wouldWait {
            wait.noteCacheMiss(at: loop.now)
        }
        return outcome
    }

    /// A leader that does not know the follower as a replica may have older metadata.
    private func followerError(_ wait: FetchWait, _ partition: Partition, _ epoch: LeaderEpoch) -> ErrorCode?
    {
        guard let follower = wait.set.follower, partition.refusalToWrite(inSyncMin: 0) == nil else {
            return nil
        }
        if !partition.isFollower(follower) {
            return epoch == .unknown ? .notLeaderOrFollower : .unknownLeaderEpoch
        }
        let registered = loop.topology.image.brokers[follower]?.epoch ?? -1
        return wait.replicaEpoch >= 0 && wait.replicaEpoch < registered ? .notLeaderOrFollower : nil
    }

    /// An in-sync replica in the consumer's rack, if this broker leads and is in another (KIP-392).
    private func preferredReplica(of partition: Partition, for wait: FetchWait) -> BrokerID? {
        let (image, rack) = (loop.topology.image, wait.rackID.exact)
        guard wait.set.follower == nil, rack != loop.broker.config.rack?.exact,
            loop.broker.config.sendsConsumersToTheirRack,
            partition.refusalToWrite(inSyncMin: 0) == nil
        else { return nil }
        return image.partition(partition.topicID, partition.id.partition)?.isr.first { id in
            id != loop.nodeID && image.demotions[id] == nil
                && image.brokers[id].map {
                    $0.rack?.exact == rack && !$0.isFenced && $0.endpoint(wait.context.origin.listener) != nil
                } == true
        }
    }

    private func error(forMissing entry: FetchSet.Entry, in topic: Topic?, isFollower: Bool) -> ErrorCode {
        // A follower may create its log before the leader does. An unknown partition is looked up again.
        if isFollower, let topic { return topic.error(without: entry.index) }
        switch entry.topic {
        case .name(let name):
            return isFollower
                ? .unknownTopicOrPartition
                : loop.topology.error(forMissing: entry.index, ofTopicNamed: name.text)
        case .id(let id):
            return isFollower ? .unknownTopicId : loop.topology.error(forMissing: entry.index, ofTopicID: id)
        }
    }
}
