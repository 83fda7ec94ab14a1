package import Vocabulary

package struct Rebalance: Equatable, Sendable {
    package enum Kind: Sendable { case assigned, revoked, lost }

    package let kind: Kind
    package let places: Set<TopicPartition>
}

/// Derives the events that bring an application's idea of its partitions up to date.
struct RebalanceLog {
    private var active: Set<TopicPartition> = []
    private var announced: Set<TopicPartition> = []
    private var lost: Set<TopicPartition> = []
    /// It is repeated until it is finished.
    private var current: Rebalance?
    /// Moved partitions that were sought during `current`.
    private var lateSeeks: Set<TopicPartition> = []
    private var hasEnded: Bool = false
    private(set) var isPending: Bool = false

    /// The application still has to give up some partitions.
    var delaysRevocation: Bool { current?.kind == .revoked || !announced.isSubset(of: active) }

    /// Assigned, but not yet reported. Empty during a revocation, whose handler may still commit.
    var unannounced: Set<TopicPartition> { current?.kind == .revoked ? [] : active.subtracting(announced) }

    /// As far as the application knows, it has the partition.
    func isOwned(_ place: TopicPartition) -> Bool {
        announced.contains(place) || current?.kind == .revoked && current?.places.contains(place) == true
    }

    func isAnnouncing(_ place: TopicPartition) -> Bool {
        current?.kind == .assigned && current?.places.contains(place) == true && announced.contains(place)
    }

    /// - Returns: whether a commit must report the seek. An event whose commit always threw would never finish.
    mutating func noteLateSeek(in place: TopicPartition) -> Bool {
        current == nil || lateSeeks.insert(place).inserted
    }

    mutating func didAssign(_ places: Set<TopicPartition>) {
        active = hasEnded ? [] : places
        update()
    }

    mutating func end() {
        hasEnded = true
        didAssign([])
    }

    mutating func didDrop(_ place: TopicPartition) {
        guard announced.remove(place) != nil else { return }
        lost.insert(place)
        isPending = true
    }

    mutating func next() -> Rebalance? {
        guard isPending, current == nil else { return current }
        if !lost.isEmpty {
            current = Rebalance(kind: .lost, places: exchange(&lost, with: []))
        } else if !announced.isSubset(of: active) {
            current = Rebalance(kind: .revoked, places: announced.subtracting(active))
            announced.formIntersection(active)
        } else {
            current = Rebalance(
                kind: .assigned, places: active.subtracting(exchange(&announced, with: active)))
        }
        return current
    }

    mutating func finish() -> Rebalance? {
        defer { update() }
        lateSeeks = []
        return current.take()
    }

    private mutating func update() { isPending = current != nil || !lost.isEmpty || announced != active }
}
