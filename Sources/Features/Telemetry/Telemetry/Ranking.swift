import HeapModule

/// Scores by key. A change takes amortized logarithmic time, and finding the highest takes constant time.
struct Ranking<Key: Hashable & Comparable & Sendable>: Sendable {
    struct Entry: Comparable {
        let key: Key
        let score: Int

        static func < (a: Entry, b: Entry) -> Bool { (a.score, a.key) < (b.score, b.key) }
    }

    private var scores: [Key: Int] = [:]
    /// Has outdated entries too, but never as its maximum.
    private var heap: Heap<Entry> = Heap()

    var highest: Entry? { heap.max }

    subscript(key: Key) -> Int? {
        get { scores[key] }
        set {
            scores[key] = newValue
            if let newValue { heap.insert(Entry(key: key, score: newValue)) }
            if heap.count > 2 * scores.count + 2 { heap = Heap(scores.map { Entry(key: $0, score: $1) }) }
            while let top = heap.max, scores[top.key] != top.score { heap.removeMax() }
        }
    }

    /// Removes a key whose score reaches zero.
    mutating func add(_ amount: Int, to key: Key) {
        let score = (self[key] ?? 0) + amount
        self[key] = score == 0 ? nil : score
    }
}
