import Vocabulary

/// Topics whose metadata has changed, in order, each once, and which of their partitions.
///
/// First come, first served matters: a topic that was deleted is gone before another of its name comes up.
struct ReconcileQueue {
    private var queue: [TopicID] = []
    private var head = 0
    /// Nil: all partitions are to be looked at.
    private var queued = [TopicID: Set<Int32>?]()

    var isEmpty: Bool { head == queue.count }
    var first: TopicID? { isEmpty ? nil : queue[head] }

    func contains(_ topic: TopicID) -> Bool { queued[topic] != nil }

    /// All of the topic is to be looked at.
    mutating func add(_ topic: TopicID) {
        if queued.updateValue(nil, forKey: topic) == nil { queue.append(topic) }
    }

    /// That partition of it is.
    mutating func add(_ topic: TopicID, partition: Int32) {
        switch queued[topic] {
        case nil:
            queued.updateValue([partition], forKey: topic)
            queue.append(topic)
        case .some(.some(var partitions)):
            partitions.insert(partition)
            queued.updateValue(partitions, forKey: topic)
        case .some(nil): break
        }
    }

    /// It may be whole now. None of its partitions has changed.
    mutating func addAgain(_ topic: TopicID) {
        guard queued[topic] == nil else { return }
        queued.updateValue([], forKey: topic)
        queue.append(topic)
    }

    /// Which partitions have changed; nil: any.
    func partitions(of topic: TopicID) -> [Int32]? { queued[topic].flatMap { $0?.sorted() } }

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
