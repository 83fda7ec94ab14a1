import HeapModule
package import Vocabulary

/// When what is due. Moving a deadline further away costs nothing but a store: ten thousand members that are heard of every few seconds
/// cost the heap one entry each for every session timeout.
package struct Deadlines<Key: Hashable> {
    private struct Entry: Comparable {
        let at: Instant
        let order: UInt64
        let key: Key

        static func < (a: Entry, b: Entry) -> Bool { (a.at, a.order) < (b.at, b.order) }
        static func == (a: Entry, b: Entry) -> Bool { a.order == b.order }
    }

    private var deadlines: [Key: (at: Instant, queued: Instant)] = [:]
    private var heap = Heap<Entry>()
    private var lastOrder: UInt64 = 0

    package init() {}

    /// The earliest that something may be due; nothing may turn out to be.
    package private(set) var next: Instant?
    package var count: Int { deadlines.count }
    /// Entries, with those that mean nothing any more.
    package var queuedCount: Int { heap.count }

    package mutating func set(_ key: Key, at: Instant) {
        if let known = deadlines[key], known.queued <= at {
            deadlines[key]!.at = at
            return
        }
        deadlines[key] = (at, at)
        push(key, at)
    }

    package mutating func cancel(_ key: Key) { deadlines[key] = nil }

    package func isSet(_ key: Key) -> Bool { deadlines[key] != nil }

    /// Takes out one that is due.
    package mutating func takeDue(at now: Instant) -> Key? {
        while let first = heap.min, first.at <= now {
            heap.removeMin()
            next = heap.min?.at
            guard let known = deadlines[first.key], known.queued == first.at else { continue }
            if known.at <= now {
                deadlines[first.key] = nil
                return first.key
            }
            deadlines[first.key]!.queued = known.at
            push(first.key, known.at)
        }
        return nil
    }

    /// What was cancelled, or is due sooner by now, goes when it is due, or when there is more of it than of the rest.
    private mutating func push(_ key: Key, _ at: Instant) {
        if heap.count > 2 * deadlines.count + 64 { heap = Heap(heap.unordered.filter { deadlines[$0.key]?.queued == $0.at }) }
        lastOrder += 1
        heap.insert(Entry(at: at, order: lastOrder, key: key))
        next = heap.min?.at
    }
}
