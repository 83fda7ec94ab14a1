import Partitions
import Vocabulary

/// Not nested, so that all `WaitLists` share one dictionary specialization.
private struct Ends {
    var first: Int32
    var last: Int32
}

/// Who waits for which partition, on one loop: put in and taken out in constant time, told first come, first served.
///
/// An idle connection's waits cost nothing but their nodes; a partition nobody waits for has no entry.
struct WaitLists<Wait> {
    /// A place in a list. Valid until it is removed.
    struct Place: Equatable {
        fileprivate let index: Int32
    }

    private struct Node {
        var wait: Wait?
        var partition: Partition?
        var next: Int32
        var previous: Int32
    }

    private var nodes: [Node] = []
    private var free: Int32 = -1
    private var lists = [ObjectKey: Ends]()
    private(set) var count = 0

    mutating func add(_ wait: Wait, for partition: Partition) -> Place {
        let key = ObjectKey(partition)
        let last = lists[key]?.last ?? -1
        let node = Node(wait: wait, partition: partition, next: -1, previous: last)
        let index: Int32
        if free >= 0 {
            index = free
            free = nodes[Int(index)].next
            nodes[Int(index)] = node
        } else {
            index = Int32(nodes.count)
            nodes.append(node)
        }
        if last >= 0 {
            nodes[Int(last)].next = index
            lists[key]!.last = index
        } else {
            lists[key] = Ends(first: index, last: index)
        }
        count += 1
        return Place(index: index)
    }

    mutating func remove(_ place: Place) {
        let node = nodes[Int(place.index)]
        guard let partition = node.partition else { invariantFailed("a wait list entry was removed twice") }
        let key = ObjectKey(partition)
        if node.previous >= 0 { nodes[Int(node.previous)].next = node.next } else { lists[key]!.first = node.next }
        if node.next >= 0 { nodes[Int(node.next)].previous = node.previous } else { lists[key]!.last = node.previous }
        if lists[key]!.first < 0 { lists[key] = nil }
        nodes[Int(place.index)] = Node(wait: nil, partition: nil, next: free, previous: -1)
        free = place.index
        count -= 1
    }

    func isEmpty(for partition: Partition) -> Bool { lists[ObjectKey(partition)] == nil }


    /// The one that waits longest.
    func first(for partition: Partition) -> (place: Place, wait: Wait)? {
        guard let ends = lists[ObjectKey(partition)] else { return nil }
        return (Place(index: ends.first), nodes[Int(ends.first)].wait!)
    }

    /// Takes out all that wait for it, longest first.
    mutating func removeAll(for partition: Partition, _ body: (Wait) -> Void) {
        var index = lists.removeValue(forKey: ObjectKey(partition))?.first ?? -1
        while index >= 0 {
            let node = exchange(&nodes[Int(index)], with: Node(wait: nil, partition: nil, next: free, previous: -1))
            (free, index, count) = (index, node.next, count - 1)
            if let wait = node.wait { body(wait) }
        }
    }
}
