import Vocabulary

/// What is due when, earliest first; of the same time, first come, first served. A binary heap: nothing is visited before its time.
struct DueList<Time: Comparable, Item> {
    private struct Entry {
        let time: Time
        let number: UInt64
        let item: Item

        func isBefore(_ other: Entry) -> Bool { time == other.time ? number < other.number : time < other.time }
    }

    private var entries: [Entry] = []
    private var added: UInt64 = 0

    var isEmpty: Bool { entries.isEmpty }
    var count: Int { entries.count }
    var next: Time? { entries.first?.time }

    mutating func add(_ item: Item, at time: Time) {
        added += 1
        entries.append(Entry(time: time, number: added, item: item))
        var child = entries.count - 1
        while child > 0 {
            let parent = (child - 1) / 2
            guard entries[child].isBefore(entries[parent]) else { break }
            entries.swapAt(child, parent)
            child = parent
        }
    }

    /// The first, if its time has come.
    mutating func takeNext(at now: Time) -> (item: Item, time: Time)? {
        guard let first = entries.first, first.time <= now else { return nil }
        let last = entries.removeLast()
        if !entries.isEmpty {
            entries[0] = last
            sink()
        }
        return (first.item, first.time)
    }

    /// A sorted array is a valid heap.
    mutating func removeAll(where isObsolete: (Item, Time) -> Bool) {
        entries = entries.filter { !isObsolete($0.item, $0.time) }.sorted { $0.isBefore($1) }
    }

    private mutating func sink() {
        var parent = 0
        while true {
            var least = parent
            for child in [2 * parent + 1, 2 * parent + 2] where child < entries.count {
                if entries[child].isBefore(entries[least]) { least = child }
            }
            if least == parent { return }
            entries.swapAt(parent, least)
            parent = least
        }
    }
}
