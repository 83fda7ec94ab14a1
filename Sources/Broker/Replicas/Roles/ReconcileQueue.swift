import Vocabulary

/// Topics whose metadata has changed, in order, each once, and which of their partitions.
///
/// First come, first served matters: a topic that was deleted is gone before another of its name comes up.
struct ReconcileQueue {
    private var queue: [TopicID] = []
    private var head = 0
    /// Nil: all partitions are to be looked at.
    private var queued = [TopicID: [Int32]?]()

    var isEmpty: Bool { head == queue.count }
    var first: TopicID? { isEmpty ? nil : queue[head] }

    func contains(_ topic: TopicID) -> Bool { queued[topic] != nil }

    /// All of the topic is to be looked at.
    mutating func add(_ topic: TopicID) {
        if queued.updateValue(nil, forKey: topic) == nil { queue.append(topic) }
    }

    /// These partitions of it are.
    mutating func add(_ topic: TopicID, partitions: [Int32]) {
        addAgain(topic)
        // In place: a copy for each call would be quadratic.
        queued[topic]??.append(contentsOf: partitions)
    }

    /// It may be whole now. None of its partitions has changed.
    mutating func addAgain(_ topic: TopicID) {
        guard queued[topic] == nil else { return }
        queued.updateValue([], forKey: topic)
        queue.append(topic)
    }

    /// The partitions that have changed since the last call; nil: any. The topic stays queued.
    mutating func takePartitions(of topic: TopicID) -> [Int32]? {
        guard let changed = queued.updateValue([], forKey: topic) ?? nil else { return nil }
        var unique: [Int32] = []
        for index in changed.sorted() where index != unique.last { unique.append(index) }
        return unique
    }

    mutating func removeFirst() {
        queued[queue[head]] = nil
        head += 1
        if head == queue.count {
            queue.removeAll()
            head = 0
        } else if head >= 1024, head * 2 >= queue.count {
            queue.removeFirst(head)
            head = 0
        }
    }
}
