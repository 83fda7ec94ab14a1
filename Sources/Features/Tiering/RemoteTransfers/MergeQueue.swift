import Metadata

/// The partitions whose tails wait for a merge. Few merge at a time, because a restore point must wait for those.
struct MergeQueue {
    private static let runningMax: Int = 16

    private var waiting: ArraySlice<TopicIDPartition> = []
    private var members: Set<TopicIDPartition> = []
    /// The bytes of each tail.
    private var running: [TopicIDPartition: Int] = [:]

    mutating func add(_ key: TopicIDPartition) { if members.insert(key).inserted { waiting.append(key) } }

    /// Nil while the running merges have that many bytes.
    mutating func next(bytesMax: Int) -> TopicIDPartition? {
        guard running.count < Self.runningMax, running.values.reduce(0, +) < bytesMax,
            let key = waiting.popFirst()
        else { return nil }
        members.remove(key)
        return key
    }

    func isRunning(_ key: TopicIDPartition) -> Bool { running[key] != nil }

    mutating func begin(_ key: TopicIDPartition, byteCount: Int) { running[key] = byteCount }

    mutating func end(_ key: TopicIDPartition) { running[key] = nil }
}
