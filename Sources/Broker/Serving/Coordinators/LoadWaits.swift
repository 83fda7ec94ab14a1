import Loops
import Messages
import Metadata
import Partitions
import Vocabulary
import Wire

/// Requests whose shard is being loaded. That takes some milliseconds; clients would ask again after a hundred, or five hundred.
struct LoadWaits {
    private struct Waiter {
        let request: CoordinatorRequest
        let bytes: Int

        var end: Instant { LoadWaits.end(of: request) }
    }

    private var waiters = [CoordinatorShard.Key: [Waiter]]()
    private var bytes = 0
    /// When the first of them has waited long enough, or earlier.
    private(set) var due: Instant?

    private static let waitMs: Int64 = 300
    private static let bytesMax = 4 << 20

    private static func end(of request: CoordinatorRequest) -> Instant { request.ticket.receivedAt.adding(milliseconds: waitMs) }

    var keys: [CoordinatorShard.Key] { waiters.keys.sorted() }

    /// - Returns: false: it has waited long enough, or there is no room.
    mutating func add(_ request: CoordinatorRequest, for key: CoordinatorShard.Key, now: Instant) -> Bool {
        let end = Self.end(of: request)
        guard now < end, bytes < Self.bytesMax else { return false }
        let waiter = Waiter(request: request, bytes: 200 + request.message.size(version: request.ticket.apiVersion))
        guard bytes + waiter.bytes <= Self.bytesMax else { return false }
        waiters[key, default: []].append(waiter)
        bytes += waiter.bytes
        due = min(due ?? end, end)
        return true
    }

    /// In the order in which they came.
    mutating func take(for key: CoordinatorShard.Key) -> [CoordinatorRequest] {
        let taken = waiters.removeValue(forKey: key) ?? []
        bytes -= taken.reduce(0) { $0 + $1.bytes }
        return taken.map(\.request)
    }

    mutating func takeLate(at now: Instant) -> [CoordinatorRequest] {
        guard let due, due <= now else { return [] }
        var late: [CoordinatorRequest] = []
        for key in keys {
            let all = take(for: key)
            late += all.filter { Self.end(of: $0) <= now }
            for request in all where Self.end(of: request) > now { _ = add(request, for: key, now: now) }
        }
        self.due = waiters.values.joined().map(\.end).min()
        return late
    }
}

extension CoordinatorShard.Key {
    /// Of requests that wait for anything: for all shards, or for producer ids.
    static let any = Self(kind: .groups, partition: -1)
}

extension DataLoop {
    /// Nobody can be asked about that group or transactional id, or not yet.
    func turnAway(_ request: CoordinatorRequest, _ error: ErrorCode, _ kind: CoordinatorShard.Kind, of name: String) {
        if error != .coordinatorLoadInProgress || !awaitLoad(request, for: shardKey(kind, of: name)) { refuse(request, error) }
    }

    func shardKey(_ kind: CoordinatorShard.Kind, of name: String) -> CoordinatorShard.Key {
        let count = topology.topic(named: kind.topic)?.partitions.count ?? 0
        return CoordinatorShard.Key(kind: kind, partition: CoordinatorShards.partition(of: name, count: Int32(count)))
    }

    /// - Returns: whether it will be coordinated again.
    func awaitLoad(_ request: CoordinatorRequest, for key: CoordinatorShard.Key) -> Bool {
        guard shards.loadWaits.add(request, for: key, now: now.instant) else { return false }
        shards.isDue(at: shards.loadWaits.due)
        return true
    }

    /// Something is there that was not.
    func resumeLoadWaits(for key: CoordinatorShard.Key) { for request in shards.loadWaits.take(for: key) { coordinate(request) } }

    /// Shards that are led elsewhere by now are not loaded here any more.
    func resumeLostLoadWaits() {
        for key in shards.loadWaits.keys where key != .any && shards.all[key] == nil { resumeLoadWaits(for: key) }
    }
}
