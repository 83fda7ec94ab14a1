package import CommitLog
package import Metadata
package import Ports
package import Vocabulary

package enum RemoteError: Error, CustomStringConvertible {
    /// Not a failure: the operation must be called again, after the items in `RemoteObjects.wanted` have loaded.
    case pending
    case store(ObjectError)
    case local(LogError)

    package static func wrapping<Value>(_ body: () throws(LogError) -> Value) throws(RemoteError) -> Value {
        do { return try body() } catch { throw .local(error) }
    }

    package var isDataLoss: Bool { if case .store(let error) = self { error.isDataLoss } else { false } }

    package var description: String {
        switch self {
        case .pending: "waiting for the object store"
        case .store(let error): error.description
        case .local(let error): error.description
        }
    }
}

/// One operation's view of the bucket. It never blocks: a read of something that is not in memory throws
/// `pending`. One thread uses it at a time.
package final class RemoteObjects {
    package private(set) var wanted: [RemoteItem] = []
    /// Likely to be wanted soon.
    package var readAhead: [RemoteItem] = []
    /// So many adjacent blocks of `readAhead` may share a request.
    package internal(set) var blocksPerRequest: Int = 1
    /// Where other histories are, if not where the metadata says.
    package var sources: [RemoteSource]?
    /// Only operations with the same value share cached items. One that must read the bucket itself takes a new value.
    package var cacheScope: UInt64 = 0
    let cache: RemoteCache
    private(set) var now: Instant
    /// Safe from eviction, so that each repetition gets further.
    private var pinned: [RemoteItem: RemoteCache.Loaded] = [:]

    package init(_ cache: RemoteCache, now: Instant) { (self.cache, self.now) = (cache, now) }

    func get(_ item: RemoteItem) throws(RemoteError) -> RemoteItem.Value {
        let cached = cache.read(item, now: now)
        switch pinned[item] ?? cached {
        case .success(let value): return value
        case .failure(let error): throw .store(error)
        case nil:
            wanted.append(item)
            throw .pending
        }
    }

    /// Whether `get` needs no new request for it.
    func has(_ item: RemoteItem) -> Bool { pinned[item] != nil || cache.contains(item, now: now) }

    func add(_ item: RemoteItem, _ loaded: RemoteCache.Loaded) { cache.add(item, loaded) }

    /// Turns the misses of `body` into read-ahead, and leaves its errors to the read that needs the data.
    func optionally(_ body: () throws(RemoteError) -> Void) {
        let count = wanted.count
        try? body()
        readAhead += wanted[count...]
        wanted.removeSubrange(count...)
    }

    package func pin(_ item: RemoteItem, _ loaded: RemoteCache.Loaded, now: Instant) {
        (pinned[item], self.now) = (loaded, now)
        wanted.removeAll { $0 == item }
    }

    /// For a long operation that has saved its progress.
    package func unpinAll() { pinned = [:] }
}
