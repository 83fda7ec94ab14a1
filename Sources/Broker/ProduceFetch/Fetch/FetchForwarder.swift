import BrokerRuntime
import Client
import CommitLog
import Messages
import Metadata
import Partitions
import Requests
import Vocabulary

/// The part of a fetch that other brokers lead.
struct ForwardedFetch {
    /// A forwarded partition. Its session may drop it meanwhile, and reuse the slot.
    fileprivate struct Slot {
        let slot: Int
        let topic: FetchRequestFrame.TopicKey
        let index: Int32

        func isValid(in set: FetchSet) -> Bool {
            guard slot < set.entries.count, let entry = set.entries[slot] else { return false }
            return entry.topic == topic && entry.index == index
        }
    }

    /// One entry for each outstanding request.
    fileprivate var awaitedLeaders: [BrokerID] = []
    fileprivate var slots: [Slot] = []
    fileprivate var results: [(part: FetchFound.Part, slot: Slot)] = []
    /// The leaders were told not to wait.
    fileprivate var isHurried: Bool = false
    fileprivate(set) var byteCount: Int = 0
    /// The first response ends the wait for all.
    fileprivate(set) var hasResponse: Bool = false

    var isWaiting: Bool { !awaitedLeaders.isEmpty }

    /// The leaders' results that belong in the response.
    func parts(of wait: FetchWait) -> [FetchFound.Part] {
        results.compactMap { part, slot in
            // The permission may have been revoked while the leader was asked.
            guard slot.isValid(in: wait.set), wait.set[slot.slot].decision != .denied else { return nil }
            let hasContent = !part.records.isEmpty || part.read.error != .none || part.read.diverging != nil
            return hasContent || !wait.isIncremental || wait.set[slot.slot].isNews(part.read) ? part : nil
        }
    }

    /// Nothing wakes this loop when a remote partition changes, so the session's next request must ask again.
    func requeue(in set: FetchSet) {
        for slot in slots where slot.isValid(in: set) { set.enqueue(slot.slot) }
    }
}

/// Forwards a fetch's remote partitions to their leaders, each with the client's own wait time.
struct FetchForwarder {
    let loop: LoopEnvironment
    let peers: PeerConnections

    /// - Parameter didRespond: called after each leader's response or failure.
    func forward(_ found: FetchFound, of wait: FetchWait, didRespond: @escaping () -> Void) {
        let byLeader = Dictionary(grouping: found.remote, by: \.leader)
        // The records pass through memory, so the connection's buffer limit applies. A batch stays whole.
        let share = min(
            wait.maxBytes / (byLeader.count + (found.byteCount > 0 ? 1 : 0)), wait.connection.outputMax)
        let mayWait =
            !found.isDue && (found.lookUps.isEmpty || wait.minBytes > 1) && !wait.forwarded.hasResponse
            && !wait.isHurried
        for leader in byLeader.keys.sorted() {
            var request = FetchRequest(
                maxWaitMs: mayWait ? Int32(clamping: max(0, (wait.deadline - loop.now) / 1_000_000)) : 0,
                minBytes: Int32(clamping: min(wait.minBytes, share)), maxBytes: Int32(clamping: share),
                isolationLevel: wait.isolation == .readCommitted ? 1 : 0)
            var slots: [ForwardedFetch.Slot] = []
            for (_, slot, topic) in byLeader[leader]! {
                let entry = wait.set[slot]
                if slots.last?.topic != entry.topic {
                    request.topics.append(FetchRequest.FetchTopic(topic: topic.name, topicId: topic.id))
                }
                request.topics[request.topics.count - 1].partitions.append(FetchRequest.FetchPartition(entry))
                slots.append(ForwardedFetch.Slot(slot: slot, topic: entry.topic, index: entry.index))
            }
            wait.forwarded.slots += slots
            wait.forwarded.awaitedLeaders.append(leader)
            peers.forward(
                MessageCall(request, versionMax: wait.version), for: wait.context, to: leader,
                waitMs: request.maxWaitMs
            ) {
                (result: Result<FetchResponse, PeerFailure>) in
                if wait.isComplete { return }
                Self.merge(try? result.get(), from: leader, for: slots, into: &wait.forwarded)
                didRespond()
            }
        }
        // A leader waits for the bucket even when the request has no wait time.
        if !mayWait, !loop.topology.image.remote.hasLogs { wait.forwarded.isHurried = true }
    }

    /// Makes the leaders that still wait respond with what they have.
    func hurry(_ wait: FetchWait) {
        if wait.forwarded.isHurried { return }
        wait.forwarded.isHurried = true
        for leader in Set(wait.forwarded.awaitedLeaders).sorted() {
            peers.interrupt(with: MessageCall(FetchRequest()), for: wait.context, at: leader)
        }
    }

    private static func merge(
        _ response: FetchResponse?, from leader: BrokerID, for slots: [ForwardedFetch.Slot],
        into forwarded: inout ForwardedFetch
    ) {
        forwarded.awaitedLeaders.remove(at: forwarded.awaitedLeaders.firstIndex(of: leader)!)
        forwarded.hasResponse = true
        let results = response?.responses.flatMap(\.partitions) ?? []
        for (position, slot) in slots.enumerated() {
            var part = FetchFound.Part(slot: slot.slot, read: Partition.Read(error: .notLeaderOrFollower))
            if position < results.count, results[position].partitionIndex == slot.index {
                (part.read, part.records) = (
                    Partition.Read(results[position]),
                    results[position].records.flatMap { $0.isEmpty ? nil : [$0[...]] } ?? []
                )
            }
            forwarded.byteCount += part.byteCount
            forwarded.results.append((part, slot))
        }
    }
}

extension FetchRequest.FetchPartition {
    fileprivate init(_ entry: FetchSet.Entry) {
        self.init()
        (partition, fetchOffset, partitionMaxBytes) = (entry.index, entry.fetchOffset.value, entry.maxBytes)
        (currentLeaderEpoch, lastFetchedEpoch) = (
            entry.currentLeaderEpoch.value, entry.lastFetchedEpoch.value
        )
    }
}

extension Partition.Read {
    fileprivate init(_ result: FetchResponse.PartitionData) {
        self.init(error: ErrorCode(rawValue: result.errorCode) ?? .unknownServerError)
        highWatermark = Offset(result.highWatermark)
        lastStableOffset = Offset(result.lastStableOffset)
        startOffset = Offset(result.logStartOffset)
        aborted = (result.abortedTransactions ?? []).map {
            AbortedTransaction(producerID: $0.producerId, firstOffset: Offset($0.firstOffset))
        }
        if result.divergingEpoch.epoch >= 0 {
            diverging = (LeaderEpoch(result.divergingEpoch.epoch), Offset(result.divergingEpoch.endOffset))
        }
    }
}
