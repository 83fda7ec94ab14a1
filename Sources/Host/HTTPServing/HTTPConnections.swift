import Vocabulary

/// The connections of an `HTTPLoop`, within limits on their number and on their buffers. A request's cost does not
/// depend on the number of connections, unless a limit is exceeded.
struct HTTPConnections {
    struct Entry {
        let responder: HTTPResponder
        let stream: HTTPStream
        fileprivate var lastUse: Int
        fileprivate var byteCount: Int = 0
    }

    private let bytesMax: Int
    private let countMax: Int
    /// By the address of the `evhttp_connection`.
    private var entries: [Int: Entry] = [:]
    private var byteCount: Int = 0
    private var clock: Int = 0

    init(countMax: Int, budget: MemoryBudget) {
        (self.countMax, bytesMax) = (countMax, budget.scaled(128 << 20))
    }

    subscript(key: Int) -> Entry? { entries[key] }

    mutating func add(_ key: Int, _ responder: HTTPResponder, _ stream: HTTPStream) {
        clock += 1
        entries[key] = Entry(responder: responder, stream: stream, lastUse: clock)
        guard entries.count > countMax else { return }
        entries.values.lazy.filter { !$0.responder.isServingAPI && !$0.responder.isClosing }.min {
            $0.lastUse < $1.lastUse
        }?.responder.close()
    }

    mutating func remove(_ key: Int) -> Entry? {
        byteCount -= entries[key]?.byteCount ?? 0
        return entries.removeValue(forKey: key)
    }

    /// - Returns: an id for the request that has arrived.
    mutating func use(_ key: Int) -> Int {
        clock += 1
        entries[key]?.lastUse = clock
        return clock
    }

    /// Beyond the limit, closes the other connections with the largest buffers.
    mutating func setByteCount(_ count: Int, of key: Int) {
        guard let old = entries[key], !old.responder.isClosing else { return }
        (entries[key]!.byteCount, byteCount) = (count, byteCount + count - old.byteCount)
        while byteCount - count > bytesMax,
            let (other, largest) = entries.lazy.filter({ $0.key != key }).max(by: {
                $0.value.byteCount < $1.value.byteCount
            })
        {
            largest.responder.close()
            (entries[other]!.byteCount, byteCount) = (0, byteCount - largest.byteCount)
        }
    }
}
