import Vocabulary

/// Where a group reads.
struct OffsetPlace: Hashable, Comparable {
    let group: ExactText
    let topic: ExactText
    let partition: Int32

    init(group: String, topic: String, partition: Int32) { (self.group, self.topic, self.partition) = (group.exact, topic.exact, partition) }

    static func < (a: OffsetPlace, b: OffsetPlace) -> Bool { (a.group, a.topic, a.partition) < (b.group, b.topic, b.partition) }
}

/// Offsets that count once their producer's transaction is committed, and not before. Source: KIP-98, KIP-447.
struct PendingOffsets {
    private var byProducer: [Int64: [OffsetPlace: CommittedOffset]] = [:]
    /// By how many producers each is held open.
    private var counts: [OffsetPlace: Int] = [:]
    private var places: [ExactText: Set<OffsetPlace>] = [:]

    func contains(_ place: OffsetPlace) -> Bool { counts[place] != nil }

    func offset(at place: OffsetPlace, by producer: Int64) -> CommittedOffset? { byProducer[producer]?[place] }

    /// Where a group has some.
    func places(of group: String) -> Set<OffsetPlace> { places[group] ?? [] }

    /// The same by topic.
    func partitions(of group: String) -> [ExactText: Set<Int32>] {
        places(of: group).reduce(into: [:]) { $0[$1.topic, default: []].insert($1.partition) }
    }

    /// - Returns: the one that it replaces.
    mutating func set(_ offset: CommittedOffset, at place: OffsetPlace, by producer: Int64) -> CommittedOffset? {
        if let last = byProducer[producer, default: [:]].updateValue(offset, forKey: place) { return last }
        counts[place, default: 0] += 1
        places[place.group, default: []].insert(place)
        return nil
    }

    /// The producer's transaction has ended.
    mutating func take(of producer: Int64) -> [(place: OffsetPlace, offset: CommittedOffset)] {
        guard let ended = byProducer.removeValue(forKey: producer) else { return [] }
        for place in ended.keys { release(place) }
        return ended.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }

    /// What a group had there is deleted, whoever would have brought it.
    mutating func remove(_ place: OffsetPlace) -> [CommittedOffset] {
        guard contains(place) else { return [] }
        var removed: [CommittedOffset] = []
        for producer in byProducer.keys {
            guard let offset = byProducer[producer]!.removeValue(forKey: place) else { continue }
            removed.append(offset)
            release(place)
            if byProducer[producer]!.isEmpty { byProducer[producer] = nil }
        }
        return removed
    }

    private mutating func release(_ place: OffsetPlace) {
        counts[place]! -= 1
        guard counts[place] == 0 else { return }
        counts[place] = nil
        places[place.group]!.remove(place)
        if places[place.group]!.isEmpty { places[place.group] = nil }
    }
}
