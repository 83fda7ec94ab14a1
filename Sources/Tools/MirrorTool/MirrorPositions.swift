import Admin
import Client
import CommandSupport
import Messages
import Metadata
import MirrorCopy
import Vocabulary

/// Copies the positions of consumer groups and share groups, each only after the records that were written before it.
///
/// A round is `read`, then an inventory, then `hold`, and then `copy`.
final class MirrorPositions {
    typealias Positions = MirrorComparison.Positions

    /// After this time, a lagging topic must no longer keep the others from deleting their old records.
    private static let deletionDelayMaxMs: Int64 = 3_600_000
    /// Before a wait for a topic that another process copies is reported.
    private static let patienceMs: Int64 = 60_000

    private let link: MirrorLink
    private let source: MirrorCluster
    private let target: MirrorCluster
    private let groups: MirrorGroups
    private let queues: MirrorQueues
    /// The selection of a mirror that also waits for the other mirrors of its source.
    private let filter: NameFilter?
    private var barrier: PositionBarrier<Positions> = PositionBarrier()
    /// The partitions that another process copies.
    private var others: Set<TopicPartition> = []
    /// By partition, the lowest position on the target that is being held back.
    private var heldAt: [TopicPartition: Int64] = [:]

    /// Since then every `copy` has failed, or could not list the groups of a missing coordinator.
    private var incompleteSince: Instant?
    /// The topics that a promotion excludes remain a standby, unlike those that a mirror excludes.
    private let waitsForExcluded: Bool

    /// Some groups were not copied lately, and may still need their input.
    var mayLackGroups: Bool {
        incompleteSince.map { link.now < $0.adding(milliseconds: Self.deletionDelayMaxMs) } ?? false
    }
    var waitsOnlyForOthers: Bool { !barrier.awaited.isEmpty && barrier.awaited.allSatisfy(others.contains) }

    init(
        _ link: MirrorLink, groups: MirrorGroups, waitingBeyond filter: NameFilter? = nil,
        waitsForExcluded: Bool = false
    ) {
        self.waitsForExcluded = waitsForExcluded
        (source, target) = (
            MirrorCluster(link: link, side: .source), MirrorCluster(link: link, side: .target)
        )
        (self.link, self.groups, self.filter) = (link, groups, filter)
        queues = MirrorQueues(link, groups: groups)
    }

    /// - Parameter isFinal: waits for offsets that open transactions are about to commit.
    func read(isFinal: Bool) throws -> Positions {
        try groups.sourcePositions(isStable: isFinal).merging(queues.positions(at: .source)) { $1 }
    }

    /// Holds the positions back until the target has what the source has now.
    /// - Parameter inventory: must be newer than the positions, so that it has the topics of their results.
    func hold(_ positions: Positions, _ inventory: MirrorInventory) throws {
        let places = inventory.topics.filter { $0.state != .promoted }.flatMap { $0.places(in: $0.source) }
        let copied = Set(places)
        let relevant = positions.mapValues { $0.filter { copied.contains($0.key) } }.filter {
            !$0.value.isEmpty
        }
        try barrier.add(relevant, at: link.now) {
            if relevant.isEmpty { return [:] }
            others = try otherMirrors()
            return try ends(of: places + others.sorted())
        }
    }

    /// Waits until the newest positions may be copied, unless that depends on a partition that has stopped.
    func awaitRecords(forMs limit: Int64) throws {
        let deadline = link.now.adding(milliseconds: limit)
        while true {
            var ends = try otherEnds()
            for copy in link.copier.copies where copy.isConfirmed { ends[copy.place] = copy.copiedEnd }
            barrier.advance(to: ends)
            if barrier.awaited.isEmpty || link.now >= deadline || stoppedPlace != nil { return }
            try link.wait(milliseconds: 50)
        }
    }

    /// - Parameter ends: the partitions to copy positions of, each with the end of its copy.
    func copy(upTo ends: [TopicPartition: Int64], isFinal: Bool) throws -> (
        groups: [MirrorGroups.Group], queues: [MirrorQueues.Queue]
    ) {
        incompleteSince = incompleteSince ?? link.now
        let (released, lackedCoordinator) = (
            barrier.released ?? [:], try MirrorGroups.lacksCoordinator(source)
        )
        let copied = (
            groups: try groups.copy(upTo: ends, released: released, isFinal: isFinal),
            queues: try queues.copy(upTo: ends, released: released)
        )
        if try !lackedCoordinator && !MirrorGroups.lacksCoordinator(source) { incompleteSince = nil }
        heldAt = (copied.groups.map(\.heldAt) + copied.queues.map(\.heldAt)).reduce(into: [:]) {
            $0.merge($1, uniquingKeysWith: min)
        }
        return copied
    }

    /// The target keeps the records from these offsets on. An application that deletes its processed input would
    /// otherwise find neither the input nor its results there.
    var deletionLimits: [TopicPartition: Int64] {
        hasWaited(forMs: Self.deletionDelayMaxMs) ? [:] : heldAt
    }

    /// Why the newest positions are not copied.
    /// - Returns: also whether waiting does not help.
    var delay: (message: String, isStuck: Bool)? {
        let stopped =
            stoppedPlace
            ?? (hasWaited(forMs: Self.patienceMs) ? barrier.awaited.first(where: others.contains) : nil)
        guard let place = stopped ?? barrier.awaited.first else { return nil }
        let remedy =
            stopped != nil || others.contains(place)
            ? "; copy the topic, or skip it with --exclude-topic" : ""
        return (
            "the newest group positions are not copied, because \(place) lacks records that were written before them\(remedy)",
            stopped != nil
        )
    }

    private func hasWaited(forMs time: Int64) -> Bool {
        barrier.waitingSince.map { link.now >= $0.adding(milliseconds: time) } ?? false
    }

    private var stoppedPlace: TopicPartition? {
        let running = Set(link.copier.copies.filter { $0.problem == nil }.map(\.place))
        return barrier.awaited.first { !running.contains($0) && !others.contains($0) }
    }

    // MARK: - End offsets

    /// The end of a partition without a leader is unknown, so only a later round can release the positions.
    private func ends(of places: [TopicPartition]) throws -> [TopicPartition: Int64] {
        let view = try source.metadata()
        let existing = places.filter { view[$0] != nil }
        let led = existing.filter { view[$0]?.leader != BrokerID.none }
        let copied = Set(link.copier.copies.map(\.place))
        var ends = try source.offsets(of: led.filter(copied.contains))
        // An empty partition holds nothing back, even if it is not copied.
        for (place, offsets) in try source.bounds(of: led.filter { !copied.contains($0) }) {
            ends[place] = offsets.isEmpty ? 0 : offsets.upperBound
        }
        for place in existing where ends[place] == nil { ends[place] = .max }
        return ends
    }

    /// The target's mirrors of this source that are neither selected nor excluded.
    private func otherMirrors() throws -> Set<TopicPartition> {
        guard let filter, waitsForExcluded || !filter.includesAll else { return [] }
        let view = try source.metadata()
        let names = try target.metadata().sortedTopics.map(\.name).filter {
            view.topics[$0] != nil && !filter.selects($0) && (waitsForExcluded || !filter.excludes($0))
                && $0 != TopicName.schemas
        }
        var places: Set<TopicPartition> = []
        for names in names.chunks(of: MirrorCluster.itemsPerRequest) {
            let request = AdminRequests.describeTopicConfigs(names, keys: [MirrorConfig.source])
            for result in try target.call(request, versions: 1...4).results {
                guard let topic = view.topics[result.resourceName],
                    let origin = result.configs.first?.value.map(MirrorOrigin.init),
                    origin == MirrorOrigin(of: topic, in: view) || origin.hasID(of: topic)
                else { continue }
                places.formUnion(view.partitions(of: result.resourceName))
            }
        }
        return places
    }

    private func otherEnds() throws -> [TopicPartition: Int64] {
        let places = barrier.awaited.filter(others.contains)
        if places.isEmpty { return [:] }
        let view = try target.metadata()
        return try target.offsets(of: places.filter { view[$0]?.leader ?? .none != .none })
    }
}
