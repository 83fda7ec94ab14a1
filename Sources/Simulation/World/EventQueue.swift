package import Vocabulary

/// What is to happen, earliest first; what falls on the same moment goes in the order it was put in.
///
/// A binary heap in one array: O(log n) in and out. The events stay in their slots, so the heap moves only integers.
package struct EventQueue<Event> {
    private var heap: [QueueEntry] = []
    private var events: [Event?] = []
    private var freeSlots: [Int] = []
    private var nextSequence: UInt64 = 0

    package var isEmpty: Bool { heap.isEmpty }
    package var count: Int { heap.count }
    /// When the earliest is due.
    package var nextAt: Instant? { heap.isEmpty ? nil : Instant(nanoseconds: heap[0].at) }

    package mutating func put(_ event: Event, at: Instant) {
        let slot = freeSlots.popLast() ?? events.count
        if slot == events.count { events.append(event) } else { events[slot] = event }
        let entry = QueueEntry(at: at.nanoseconds, sequence: nextSequence, slot: slot)
        nextSequence += 1
        var index = heap.count
        heap.append(entry)
        while index > 0, case let parent = (index - 1) / 2, entry.isEarlier(than: heap[parent]) {
            heap[index] = heap[parent]
            index = parent
        }
        heap[index] = entry
    }

    package mutating func take() -> (at: Instant, event: Event)? {
        guard let last = heap.popLast() else { return nil }
        let first = heap.isEmpty ? last : heap[0]
        if !heap.isEmpty { sink(last) }
        freeSlots.append(first.slot)
        return events[first.slot].take().map { (Instant(nanoseconds: first.at), $0) }
    }

    /// Replaces the root.
    private mutating func sink(_ entry: QueueEntry) {
        var index = 0
        while case var child = 2 * index + 1, child < heap.count {
            if child + 1 < heap.count, heap[child + 1].isEarlier(than: heap[child]) { child += 1 }
            guard heap[child].isEarlier(than: entry) else { break }
            heap[index] = heap[child]
            index = child
        }
        heap[index] = entry
    }
}

private struct QueueEntry {
    let at: Int64
    let sequence: UInt64
    let slot: Int

    func isEarlier(than other: QueueEntry) -> Bool { at == other.at ? sequence < other.sequence : at < other.at }
}
