import BrokerRuntime
import Vocabulary

/// What a consumer fetches, remembered between its requests, so that each names only what changed (KIP-227).
///
/// Confined to one loop. Another loop can take it over as a `MovedFetchSession`.
final class FetchSession {
    let id: Int32
    /// No other principal may use or close the session.
    let owner: Principal
    /// Topics go by their ids, in all of the session's requests.
    let usesIDs: Bool
    let set: FetchSet
    /// The epoch that the next request must carry.
    var nextEpoch: Int32 = 1
    var lastUsed: Instant
    /// The broker epoch of the follower that opened it, or -1.
    var replicaEpoch: Int64 = -1
    /// As the cache has counted it.
    fileprivate(set) var countedPartitions = 0

    init(id: Int32, owner: Principal, usesIDs: Bool, follower: BrokerID?, now: Instant) {
        self.id = id
        self.owner = owner
        set = FetchSet(follower: follower)
        self.usesIDs = usesIDs
        lastUsed = now
    }
}

/// One loop's sessions. Each takes one of the broker's slots.
struct FetchSessionCache {
    private var sessions = [Int32: FetchSession]()
    private let slots: FetchSessionSlots
    /// Of all sessions, as each was when it was looked at last.
    private var partitionCount = 0
    /// No session was last used before this. Saves a scan for each client that is denied a session.
    private var oldestUse = Instant(nanoseconds: 0)

    /// A session unused for so long gives way to a new one (`min.incremental.fetch.session.eviction.ms`).
    private static let evictableAfterNanoseconds: Int64 = 120_000_000_000
    /// Kafka bounds the sessions alone; a few that name every partition there could be would take all memory.
    private let partitionsMax: Int
    static let partitionsMax: Int = 1_000_000

    init(slots: FetchSessionSlots, partitionsMax: Int = Self.partitionsMax) { (self.slots, self.partitionsMax) = (slots, partitionsMax) }

    var count: Int { sessions.count }

    func session(_ id: Int32) -> FetchSession? { sessions[id] }

    mutating func remove(_ id: Int32) -> FetchSession? {
        guard let session = sessions.removeValue(forKey: id) else { return nil }
        partitionCount -= session.countedPartitions
        slots.release()
        return session
    }

    /// Counts the session's partitions anew; it is removed when there are too many.
    mutating func hasRoom(for session: FetchSession) -> Bool {
        partitionCount += session.set.count - session.countedPartitions
        session.countedPartitions = session.set.count
        // Replication needs its sessions, whatever the memory budget.
        if partitionCount <= (session.set.follower == nil ? partitionsMax : Self.partitionsMax) { return true }
        _ = remove(session.id)
        return false
    }

    /// The sessions that followers opened before they last registered, sorted. They are never used again.
    func abandoned(currentEpoch: (BrokerID) -> Int64?) -> [Int32] {
        sessions.values.filter { session in
            guard let follower = session.set.follower, session.replicaEpoch >= 0 else { return false }
            return session.replicaEpoch < currentEpoch(follower) ?? -1
        }.map(\.id).sorted()
    }

    /// Makes room for one more, if a session has gone unused for long.
    /// - Returns: that one.
    mutating func evict(now: Instant) -> FetchSession? {
        guard slots.isFull, now - oldestUse > Self.evictableAfterNanoseconds,
            let oldest = sessions.values.min(by: { ($0.lastUsed, $0.id) < ($1.lastUsed, $1.id) })
        else { return nil }
        oldestUse = oldest.lastUsed
        guard now - oldestUse > Self.evictableAfterNanoseconds else { return nil }
        return remove(oldest.id)
    }

    /// Frees slots for other loops, which cannot evict this loop's sessions, and room for partitions.
    mutating func evictUnused(now: Instant) -> [FetchSession] {
        guard slots.isFull || partitionCount > partitionsMax / 2 else { return [] }
        let unused = sessions.values.filter { now - $0.lastUsed > Self.evictableAfterNanoseconds }
        return unused.map(\.id).sorted().compactMap { remove($0) }
    }

    /// Takes a consumer's session from another loop.
    /// - Returns: false if there is no room for it.
    mutating func adopt(_ session: FetchSession) -> Bool {
        guard sessions[session.id] == nil, slots.take(forFollower: false) else { return false }
        sessions[session.id] = session
        return hasRoom(for: session)
    }

    /// - Returns: nil when all slots are in use; the client is then answered in full each time.
    mutating func create(
        owner: Principal, usesIDs: Bool, follower: BrokerID?, now: Instant, using random: inout SeededGenerator
    ) -> FetchSession? {
        guard slots.take(forFollower: follower != nil) else { return nil }
        var id: Int32
        repeat { id = Int32.random(in: 1...Int32.max, using: &random) } while sessions[id] != nil
        let session = FetchSession(id: id, owner: owner, usesIDs: usesIDs, follower: follower, now: now)
        sessions[id] = session
        return session
    }
}
