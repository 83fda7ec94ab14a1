import Coordinators
import Vocabulary

/// The offsets of a shard's groups: what they have committed, and what they will have once producers' transactions are.
struct OffsetStore {
    /// By group.
    private(set) var committed: [ExactText: GroupOffsets] = [:]
    private(set) var pending = PendingOffsets()
    /// How many were stored.
    private var storedCount: UInt64 = 0
    private let memory: MemoryShare

    /// About what a group takes without offsets, and an offset without its metadata.
    private static let groupBytes = 1500
    private static let offsetBytes = 200

    init(_ memory: MemoryAccount) { self.memory = MemoryShare(of: memory) }

    subscript(group: String) -> GroupOffsets { committed[group] ?? [:] }

    subscript(place: OffsetPlace) -> CommittedOffset? { committed[place.group]?[place.topic]?[place.partition] }

    func hasAny(of group: String) -> Bool { committed[group] != nil || !pending.places(of: group).isEmpty }

    /// With their part of the group's own bytes.
    func byteCount(of group: String, in topic: String) -> Int {
        guard let topics = committed[group], let partitions = topics[topic] else { return 0 }
        return partitions.values.reduce((Self.groupBytes + group.utf8.count) / topics.count) { $0 + Self.size($1) }
    }

    /// Whether one with so much metadata may be stored there.
    func hasRoom(for metadataBytes: Int, at place: OffsetPlace, by producer: CoordinatorRecord.Producer?, in bytesMax: Int) -> Bool {
        if memory.total.hasRoom(of: bytesMax, isNew: true) { return true }
        let last = if let producer { pending.offset(at: place, by: producer.id) } else { self[place] }
        // Who goes on as before is never refused.
        if let last, metadataBytes <= max(last.metadata.utf8.count, Self.smallBytes) { return true }
        // It goes on as before, too, but each open transaction holds its offsets beside those that are committed.
        if producer != nil, self[place] != nil, metadataBytes <= Self.smallBytes { return memory.total.hasRoom(of: 2 * bytesMax, isNew: false) }
        return memory.total.hasRoom(of: bytesMax, isNew: committed[place.group] == nil)
    }

    private static let smallBytes = 64

    /// - Parameter producer: it counts once its transaction is committed.
    mutating func store(_ offset: CommittedOffset, at place: OffsetPlace, by producer: CoordinatorRecord.Producer?) {
        var offset = offset
        storedCount += 1
        offset.order = storedCount
        guard let producer, !Canary.countsOpenOffsets.isChosen else { return put(offset, at: place) }
        memory.add(Self.size(offset) - Self.size(pending.set(offset, at: place, by: producer.id)))
    }

    /// A producer's transaction has ended.
    /// - Returns: groups that it has brought offsets.
    mutating func end(of producer: Int64, isCommit: Bool) -> Set<ExactText> {
        var groups: Set<ExactText> = []
        for (place, offset) in pending.take(of: producer) {
            memory.add(-Self.size(offset))
            // What was committed meanwhile is newer.
            guard isCommit, self[place]?.order ?? 0 < offset.order else { continue }
            put(offset, at: place)
            groups.insert(place.group)
        }
        return groups
    }

    mutating func forget(_ place: OffsetPlace) {
        for offset in pending.remove(place) { memory.add(-Self.size(offset)) }
        guard let last = committed[place.group]?[place.topic]?.removeValue(forKey: place.partition) else { return }
        memory.add(-Self.size(last))
        if committed[place.group]![place.topic]!.isEmpty { committed[place.group]![place.topic] = nil }
        guard committed[place.group]!.isEmpty else { return }
        committed[place.group] = nil
        memory.add(-Self.groupBytes - place.group.text.utf8.count)
    }

    private mutating func put(_ offset: CommittedOffset, at place: OffsetPlace) {
        let groupCount = committed.count
        let last = committed[place.group, default: [:]][place.topic, default: [:]].updateValue(offset, forKey: place.partition)
        let groupBytes = committed.count > groupCount ? Self.groupBytes + place.group.text.utf8.count : 0
        if groupBytes + Self.size(offset) != Self.size(last) { memory.add(groupBytes + Self.size(offset) - Self.size(last)) }
    }

    private static func size(_ offset: CommittedOffset?) -> Int { offset.map { offsetBytes + $0.metadata.utf8.count } ?? 0 }
}
