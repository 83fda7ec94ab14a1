import Metadata
package import Ports
import Synchronization
package import Vocabulary

/// What one broker has read from the bucket. A download continues when the request that began it ends, and stays
/// for a while until it is read, so that a client's retry finds it.
package final class RemoteCache: Sendable {
    package typealias Loaded = Result<RemoteItem.Value, ObjectError>

    package enum Admission {
        case cached(Loaded)
        case loading
        /// The caller must download the item, and then call `complete`.
        case admitted
        case refused
    }

    private struct Entry {
        var loaded: Loaded?
        var waiters: [any Sendable] = []
        /// Loading, or not read yet.
        var isReserved: Bool = true
        var expiry: Instant = .distantFuture
        /// The lowest is evicted first.
        var rank: Int64
        let cost: Int
    }

    private struct Position: Hashable {
        let partition: TopicIDPartition
        let offset: Offset
    }

    private struct State {
        var entries: [RemoteItem: Entry] = [:]
        var expiring: ArraySlice<(item: RemoteItem, at: Instant)> = []
        var (bytes, reservedBytes, bytesMax): (Int, Int, Int) = (0, 0, 64 << 20)
        var clock: Int64 = 0
        var streaks: [Position: Int] = [:]
        /// The partitions that were read in this period and in the one before.
        var readers: (current: Set<TopicIDPartition>, previousCount: Int) = ([], 0)
        var periodEnd: Instant = Instant(nanoseconds: 0)
    }

    private static let reservationMs: Int64 = 2000
    private static let failureMs: Int64 = 500
    private static let periodMs: Int64 = 5000
    private static let streaksMax: Int = 8192

    private let state: Mutex<State> = Mutex(State())

    package init() {}

    var byteCount: Int { state.withLock { $0.bytes } }

    package var use: (bytes: Int, limit: Int) { state.withLock { ($0.bytes, $0.bytesMax) } }

    package func limit(to bytes: Int) { state.withLock { $0.bytesMax = bytes } }

    func read(_ item: RemoteItem, now: Instant) -> Loaded? {
        state.withLock { state in
            guard let loaded = Self.entry(item, &state, now)?.loaded else { return nil }
            Self.release(item, &state)
            state.clock += 1
            state.entries[item]?.rank = state.clock
            return loaded
        }
    }

    func contains(_ item: RemoteItem, now: Instant) -> Bool {
        state.withLock { Self.entry(item, &$0, now) != nil }
    }

    /// For an item that this broker has written.
    func add(_ item: RemoteItem, _ loaded: Loaded) {
        state.withLock { state in
            guard state.entries[item] == nil, item.cost < state.bytesMax / 16 else { return }
            state.clock += 1
            state.entries[item] = Entry(loaded: loaded, isReserved: false, rank: state.clock, cost: item.cost)
            state.bytes += item.cost
            if state.bytes > state.bytesMax { Self.evict(&state) }
        }
    }

    /// Its reader has moved on, so it goes before the blocks that are partly read.
    func passed(_ item: RemoteItem) {
        state.withLock {
            if let rank = $0.entries[item]?.rank, rank > 0 { $0.entries[item]?.rank = rank + .min }
        }
    }

    /// - Parameter waiter: returned by `complete`. Nil for read-ahead, which leaves room for other reads.
    package func admit(_ item: RemoteItem, waiter: (any Sendable)?, mayDownload: Bool, now: Instant)
        -> Admission
    {
        state.withLock { state in
            if let entry = Self.entry(item, &state, now) {
                if let loaded = entry.loaded { return .cached(loaded) }
                if let waiter { state.entries[item]?.waiters.append(waiter) }
                return .loading
            }
            while let first = state.expiring.first, first.at <= now {
                Self.release(state.expiring.removeFirst().item, &state)
            }
            let eighths = waiter == nil ? 4 : item.hasRecords ? 6 : 7
            guard mayDownload, state.reservedBytes <= state.bytesMax / 8 * eighths else { return .refused }
            state.clock += 1
            // A huge batch must leave room for the manifest that leads to it.
            let cost = min(item.cost, state.bytesMax / 2)
            state.entries[item] = Entry(waiters: waiter.map { [$0] } ?? [], rank: state.clock, cost: cost)
            (state.bytes, state.reservedBytes) = (state.bytes + cost, state.reservedBytes + cost)
            if state.bytes > state.bytesMax { Self.evict(&state) }
            return .admitted
        }
    }

    /// - Returns: the waiters.
    package func complete(_ item: RemoteItem, with loaded: Loaded, now: Instant) -> [any Sendable] {
        state.withLock { state in
            let waiters = state.entries[item]?.waiters ?? []
            state.entries[item]?.loaded = loaded
            state.entries[item]?.waiters = []
            if case .failure = loaded {
                state.entries[item]?.expiry = now.adding(milliseconds: Self.failureMs)
                Self.release(item, &state)
            } else {
                state.expiring.append((item, now.adding(milliseconds: Self.reservationMs)))
            }
            return waiters
        }
    }

    /// How many bytes may be downloaded before a reader at that offset asks for them. That grows while it reads in
    /// sequence, up to the partition's share of the cache. More would be evicted unread.
    func allowance(of partition: TopicIDPartition, at offset: Offset, now: Instant) -> Int {
        state.withLock { state in
            if now >= state.periodEnd {
                let isRecent = now.milliseconds(since: state.periodEnd) < Self.periodMs
                state.readers = ([], isRecent ? state.readers.current.count : 0)
                state.periodEnd = now.adding(milliseconds: Self.periodMs)
            }
            state.readers.current.insert(partition)
            let share = state.bytesMax / 2 / max(state.readers.current.count, state.readers.previousCount)
            return min(share, 2 * (state.streaks[Position(partition: partition, offset: offset)] ?? 0))
        }
    }

    func noteRead(of partition: TopicIDPartition, from start: Offset, to end: Offset, byteCount: Int) {
        state.withLock { state in
            let streak = (state.streaks[Position(partition: partition, offset: start)] ?? 0) + byteCount
            if state.streaks.count >= Self.streaksMax { state.streaks.removeAll(keepingCapacity: true) }
            state.streaks[Position(partition: partition, offset: end)] = streak
        }
    }

    private static func entry(_ item: RemoteItem, _ state: inout State, _ now: Instant) -> Entry? {
        guard let entry = state.entries[item] else { return nil }
        if entry.expiry > now { return entry }
        (state.entries[item], state.bytes) = (nil, state.bytes - entry.cost)
        return nil
    }

    private static func release(_ item: RemoteItem, _ state: inout State) {
        guard let entry = state.entries[item], entry.isReserved, entry.loaded != nil else { return }
        state.entries[item]?.isReserved = false
        state.reservedBytes -= entry.cost
    }

    private static func evict(_ state: inout State) {
        let candidates = state.entries.compactMap { $1.isReserved ? nil : (item: $0, rank: $1.rank) }
        for (item, _) in candidates.sorted(by: { $0.rank < $1.rank })
        where state.bytes > state.bytesMax / 16 * 15 {
            state.bytes -= state.entries.removeValue(forKey: item)?.cost ?? 0
        }
    }
}
