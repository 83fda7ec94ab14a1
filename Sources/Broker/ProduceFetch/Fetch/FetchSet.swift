import CommitLog
import Partitions
import Replication
import Vocabulary

/// The partitions that one consumer reads, and which of them may have something for it.
///
/// A partition is looked at when the consumer names it and when it has moved on (`queue`); one that has nothing new is quiet,
/// and costs no more than its entry until then. Confined to one loop.
final class FetchSet {
    struct Entry {
        let topic: FetchRequestFrame.TopicKey
        let index: Int32
        var fetchOffset: Offset
        var currentLeaderEpoch: LeaderEpoch
        var lastFetchedEpoch: LeaderEpoch
        var maxBytes: Int32
        /// What the client was told last; a session tells it again only what is news.
        var toldHighWatermark: Offset = -1
        var toldStartOffset: Offset = -1
        var toldReplicated: Offset?
        var toldError = false
        /// Nil: there is none that this broker knows of.
        var partition: Partition?
        /// In the loop's lists: the loop is told when the partition moves on.
        var place: WaitLists<FetchInterest>.Place?
        var isQueued = false
        /// As a follower told; nil: it did not.
        var durable: Offset?
        /// Where its log begins.
        var startOffset: Offset = -1
        /// What it got last makes no sense.
        var isSuspect = false
        /// A follower has its answer, and names it when it has taken that.
        var isResting = false
        var decision: FetchAuthorizer.Decision = .pending
        var isDeferred = false
        var isStreaming = false
        /// Where the last response of a stream ended.
        var streamOffset: Offset?

        var readOffset: Offset { streamOffset ?? fetchOffset }
        /// The histories were compared when the stream began, and a leader does not truncate within its epoch.
        var epochToCompare: LeaderEpoch { streamOffset == nil ? lastFetchedEpoch : .unknown }
        /// What a read needs. Unlike the entry, it is copied without retains.
        var cursor: (offset: Offset, epoch: LeaderEpoch, lastEpoch: LeaderEpoch, isStreaming: Bool) {
            (readOffset, currentLeaderEpoch, epochToCompare, isStreaming)
        }

        /// Whether the client was told otherwise before, records apart.
        func isNews(_ read: Partition.Read) -> Bool {
            toldError || toldHighWatermark != read.highWatermark || toldStartOffset != read.startOffset
                || toldReplicated != read.removals?.replicated
        }
    }

    private struct Key: Hashable {
        let topic: FetchRequestFrame.TopicKey
        let index: Int32
    }

    /// By slot; those that were forgotten are nil.
    private(set) var entries: [Entry?] = []
    private var slots = [Key: Int]()
    private var free: [Int] = []
    /// To be looked at, in this order; slots that were forgotten since are skipped.
    private var queue = WorkList<Int>()
    /// The fetch that waits for these partitions.
    var wait: FetchWait?
    /// A session can end or move while a request still waits for its set.
    var isInSession: Bool = false
    var authorized: FetchAuthorizer.Basis?
    /// The broker that copies them; nil: a consumer reads them.
    let follower: BrokerID?
    /// When the follower had its last answer.
    var toldAt = Instant(nanoseconds: 0)
    /// Slots of which the follower has told something since.
    private var reports: [Int] = []

    private var deferred: [Int] = []
    private var deferredUntil = Instant(nanoseconds: 0)
    private static let deferralMs: Int64 = 50

    init(follower: BrokerID? = nil) { self.follower = follower }

    var count: Int { slots.count }
    var isEmpty: Bool { slots.isEmpty }

    subscript(slot: Int) -> Entry {
        _read { yield entries[slot]! }
        _modify { yield &entries[slot]! }
    }

    /// Whether that can be told of a partition: a follower does not say twice from where on it wants records.
    func accepts(_ wanted: FetchRequestFrame.Partition) -> Bool {
        follower == nil || wanted.fetchOffset >= 0 || slots[Key(topic: wanted.topic, index: wanted.index)] != nil
    }

    /// The consumer names a partition, or where it stands now.
    /// - Returns: its slot.
    func set(_ wanted: FetchRequestFrame.Partition) -> Int {
        let key = Key(topic: wanted.topic, index: wanted.index)
        let slot: Int
        if let known = slots[key] {
            slot = known
            if follower != nil {
                if wanted.stream == .stop {
                    // A repeated report would replace the newer ones of a replication stream.
                    entries[slot]!.durable = nil
                    rest(slot)
                    return slot
                }
                reports.append(slot)
                entries[slot]!.durable = wanted.durable
                entries[slot]!.startOffset = wanted.startOffset
                if wanted.fetchOffset < 0 { return slot }
                if wanted.stream == .progress {
                    entries[slot]!.fetchOffset = wanted.fetchOffset
                    entries[slot]!.lastFetchedEpoch = wanted.lastFetchedEpoch
                    return slot
                }
                entries[slot]!.isResting = false
                // A follower that has truncated, or asks again, has ignored the last high watermark.
                if wanted.fetchOffset <= entries[slot]!.readOffset { entries[slot]!.toldHighWatermark = -1 }
            }
            entries[slot]!.fetchOffset = wanted.fetchOffset
            entries[slot]!.isSuspect = wanted.isSuspect
            entries[slot]!.currentLeaderEpoch = wanted.currentLeaderEpoch
            entries[slot]!.lastFetchedEpoch = wanted.lastFetchedEpoch
            entries[slot]!.maxBytes = wanted.maxBytes
        } else {
            var entry = Entry(
                topic: wanted.topic, index: wanted.index, fetchOffset: wanted.fetchOffset,
                currentLeaderEpoch: wanted.currentLeaderEpoch, lastFetchedEpoch: wanted.lastFetchedEpoch,
                maxBytes: wanted.maxBytes)
            entry.durable = wanted.durable
            entry.startOffset = wanted.startOffset
            if let reused = free.popLast() {
                slot = reused
                entries[slot] = entry
            } else {
                slot = entries.count
                entries.append(entry)
            }
            slots[key] = slot
            if follower != nil { reports.append(slot) }
        }
        entries[slot]!.isStreaming = follower != nil && wanted.stream == .start
        entries[slot]!.streamOffset = nil
        enqueue(slot)
        return slot
    }

    /// - Returns: where it waits in the loop's lists, to be taken out there.
    func forget(_ topic: FetchRequestFrame.TopicKey, _ index: Int32) -> WaitLists<FetchInterest>.Place? {
        guard let slot = slots.removeValue(forKey: Key(topic: topic, index: index)) else { return nil }
        let place = entries[slot]!.place
        // A slot in the queue is used again only once the queue has passed it.
        if !entries[slot]!.isQueued { free.append(slot) }
        entries[slot] = nil
        return place
    }

    /// What was found is not answered yet: all of it is to be found again.
    func takeBack(_ found: FetchFound) {
        for part in found.parts {
            entries[part.slot]!.isResting = false
            enqueue(part.slot)
        }
        for (slot, _) in found.seen { enqueue(slot) }
    }

    /// It is to be looked at.
    func enqueue(_ slot: Int) {
        if entries[slot]!.isQueued || entries[slot]!.isResting { return }
        entries[slot]!.isQueued = true
        queue.append(slot)
    }

    /// So that the first partitions do not starve the others.
    /// - Parameter served: in the order of the queue.
    func moveToEnd(_ served: [Int]) {
        if served.isEmpty || served.count == queue.elements.count { return }
        var next = 0
        for slot in takeQueue() {
            if next < served.count, served[next] == slot { next += 1 } else { enqueue(slot) }
        }
        for slot in served { enqueue(slot) }
    }

    /// It is not looked at before the follower names it.
    func rest(_ slot: Int) { entries[slot]!.isResting = true }

    /// For a slot that has only a high watermark left to report. Otherwise every request would read all of those.
    func enqueueLater(_ slot: Int) {
        if entries[slot]!.isDeferred { return }
        entries[slot]!.isDeferred = true
        deferred.append(slot)
    }

    func enqueueDeferred(ifDueAt now: Instant) {
        guard now >= deferredUntil, !deferred.isEmpty else { return }
        deferredUntil = now.adding(milliseconds: Self.deferralMs)
        for slot in deferred where entries[slot] != nil {
            entries[slot]!.isDeferred = false
            enqueue(slot)
        }
        deferred.removeAll(keepingCapacity: true)
    }

    /// With the next request.
    func reportAgain(_ slot: Int) { reports.append(slot) }

    /// Slots that were forgotten since are left out.
    func takeReports() -> [Int] {
        defer { reports.removeAll(keepingCapacity: true) }
        var seen: Set<Int> = []
        return reports.filter { entries[$0] != nil && seen.insert($0).inserted }
    }

    /// Takes out all that are to be looked at. Each is quiet from now on, or put back with `enqueue`.
    func takeQueue() -> [Int] {
        let taken = queue.take()
        if taken.allSatisfy({ entries[$0]?.isResting == false }) {
            for slot in taken { entries[slot]!.isQueued = false }
            return taken
        }
        return taken.filter { slot in
            guard entries[slot] != nil else {
                free.append(slot)
                return false
            }
            entries[slot]!.isQueued = false
            return !entries[slot]!.isResting
        }
    }

    /// The places in the loop's lists of all that wait there; nobody tells this set of anything after that.
    func takePlaces() -> [WaitLists<FetchInterest>.Place] {
        entries.indices.compactMap { slot in
            defer { entries[slot]?.place = nil }
            return entries[slot]?.place
        }
    }

    func told(_ slot: Int, _ read: Partition.Read) {
        entries[slot]!.toldHighWatermark = read.highWatermark
        entries[slot]!.toldStartOffset = read.startOffset
        entries[slot]!.toldReplicated = read.removals?.replicated
        entries[slot]!.toldError = read.error != .none
        guard entries[slot]!.isStreaming, let slice = read.slice else { return }
        // If the end is unknown the records are sent again, on which the follower names its offset.
        entries[slot]!.streamOffset = slice.nextOffset ?? entries[slot]!.readOffset
        entries[slot]!.isResting = false
        enqueue(slot)
    }
}

/// A partition of a consumer's, in the loop's lists of who waits for what.
struct FetchInterest {
    let set: FetchSet
    let slot: Int
}
