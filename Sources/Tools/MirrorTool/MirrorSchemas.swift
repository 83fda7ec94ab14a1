import Admin
import Client
import CommandSupport
import Metadata
import MirrorCopy
import Records
import SchemaClient
import SchemaRegistry
import Schemas
import Vocabulary

/// Keeps the schema ids in copied records meaningful when `_schemas` is not among the selected topics.
///
/// A target without that topic gets a mirror of it, so that only the source issues ids while topics move in stages.
/// A target with its own gets the schemas of the selected topics, if their ids are free.
final class MirrorSchemas {
    struct Outcome {
        /// To be copied with the selected topics.
        var registry: [MirroredTopic] = []
        /// The topics that must not move, with the reasons.
        var refusals: [String: String] = [:]
        /// The offsets up to which the target has the schemas of these topics.
        var ends: [String: [Int64]] = [:]
    }

    private static let sampledPartitions: Int = 3
    private static let sampleLifetimeMs: Int64 = 300_000
    private static let place: TopicPartition = TopicPartition(topic: TopicName.schemas, partition: 0)

    private let source: MirrorCluster
    private let target: MirrorCluster
    private let topics: MirrorTopics
    private let filter: NameFilter
    private let report: MirrorReport
    private var log: (id: TopicID?, offset: Int64, transfer: SchemaTransfer)?
    private var samples: [String: (tags: Set<SchemaTag>, expiry: Instant)] = [:]

    init(_ link: MirrorLink, selecting filter: NameFilter, topics: MirrorTopics, report: MirrorReport) {
        (source, target) = (
            MirrorCluster(link: link, side: .source), MirrorCluster(link: link, side: .target)
        )
        (self.filter, self.topics, self.report) = (filter, topics, report)
    }

    /// - Parameter validateOnly: changes nothing.
    func copy(for inventory: MirrorInventory, validateOnly: Bool = false) throws -> Outcome {
        let moving = inventory.topics.filter { $0.state == .new || $0.state == .mirroring }
        if moving.isEmpty || moving.contains(where: { $0.name == TopicName.schemas }) { return Outcome() }
        if !inventory.sourceHasSchemas {
            guard inventory.targetHasSchemas else { return Outcome() }
            // The source's first schema may get an id that the target has issued.
            let ends = Self.ends(of: moving, try bounds(of: moving))
            if try source.metadata().topics[TopicName.schemas] == nil { return Outcome(ends: ends) }
        }
        let registry: MirrorInventory.Topic
        let transfer: SchemaTransfer
        var outcome = Outcome()
        do {
            guard let found = try describeRegistry() else { return outcome }
            if let mirrored = found.mirrored { return Outcome(registry: [mirrored]) }
            // A record's schema was registered before it, so the registry is read last.
            outcome.ends = Self.ends(of: moving, try sample(moving, inKeys: true))
            (registry, transfer) = (found, try load(found))
        } catch let error as MirrorError where !error.isUnreachable {
            // The sample misses ids in keys.
            report.notCopied("no schemas are copied: \(error.message)")
            let refusals = try taggedTopics(among: moving).map { ($0, Self.refusal(of: $0, error.message)) }
            return Outcome(refusals: Dictionary(uniqueKeysWithValues: refusals))
        }
        let needs = moving.map {
            (
                topic: $0.name,
                versions: transfer.source.versions(
                    of: $0.name, tags: samples[$0.name]?.tags ?? [], isSample: true)
            )
        }
        .filter { !$0.versions.isEmpty }
        guard let first = needs.first else { return outcome }
        if registry.state == .new, !filter.excludes(registry.name) {
            report.warnOnce(
                "topic \(first.topic) has schemas, so \(registry.name) is mirrored too; the target's registry is read-only until that is promoted"
            )
            if let problem = try topics.create([registry], validateOnly: validateOnly).first {
                throw MirrorError(problem)
            }
            if validateOnly { return Outcome() }
            let created = try MirrorInventory.settled(
                source.link, selecting: Self.registryFilter(), failedCount: 0
            ).mirrored
            if created.isEmpty {
                throw MirrorError("\(registry.name) is not mirrored yet; run the command again")
            }
            return Outcome(registry: created)
        }
        for (topic, versions) in needs {
            do {
                try target.retrying { try transfer.copy(versions, validateOnly: validateOnly) }
            } catch SchemaTransfer.Failure.noRegistry {
                warnOfMissingSchemas(topic, "the target's built-in registry is off")
            } catch SchemaTransfer.Failure.refused(let reason) {
                outcome.refusals[topic] = Self.refusal(of: topic, reason)
            }
        }
        return outcome
    }

    /// For a source whose registry is elsewhere, or hidden by ACLs.
    func warnOfExternalSchemas(in inventory: MirrorInventory) throws {
        if inventory.sourceHasSchemas { return }
        for topic in try taggedTopics(among: inventory.topics.filter { $0.state == .mirroring }) {
            warnOfMissingSchemas(topic, "the source shows no \(TopicName.schemas)")
        }
    }

    private static func refusal(of topic: String, _ reason: String) -> String {
        "topic \(topic) could be read with the wrong schema on the target: \(reason). If its consumers keep the source's registry, pass --no-schemas"
    }

    /// Numeric keys and values often begin with zeros.
    private func taggedTopics(among topics: [MirrorInventory.Topic]) throws -> [String] {
        samples = [:]
        _ = try sample(topics, inKeys: false)
        return exchange(&samples, with: [:]).filter { !$0.value.tags.subtracting([.id(0)]).isEmpty }.keys
            .sorted()
    }

    private func warnOfMissingSchemas(_ topic: String, _ reason: String) {
        report.notCopied(
            "the records of topic \(topic) seem to have schema ids, but \(reason); its consumers need a registry with the source's ids"
        )
    }

    private static func registryFilter() throws -> NameFilter {
        try NameFilter(included: [TopicName.schemas], excluded: [])
    }

    /// Nil if the source's registry is itself a mirror of the target's.
    private func describeRegistry() throws -> MirrorInventory.Topic? {
        if let origin = try source.configs(of: [TopicName.schemas]).values.first?[MirrorConfig.source],
            origin.value.hasPrefix("\(try target.metadata().clusterID ?? "")/")
        {
            return nil
        }
        return try MirrorInventory(source.link, selecting: Self.registryFilter()).topics.first
    }

    private func load(_ registry: MirrorInventory.Topic) throws -> SchemaTransfer {
        let offsets = try source.bounds(of: [Self.place])[Self.place] ?? 0..<0
        if log?.id != registry.source?.id || log?.offset ?? 0 > offsets.upperBound { log = nil }
        // After an error it starts again, because a record must not be applied twice.
        let (id, offset, transfer) =
            log.take() ?? (registry.source?.id, 0, SchemaTransfer(to: target.retryingConnection))
        try source.read(Self.place, max(offset, offsets.lowerBound)..<offsets.upperBound, transfer.load)
        log = (id, offsets.upperBound, transfer)
        return transfer
    }

    private func bounds(of topics: [MirrorInventory.Topic]) throws -> [TopicPartition: Range<Int64>] {
        let view = try source.metadata()
        return try source.bounds(
            of: topics.flatMap { $0.places(in: $0.source) }.filter { view[$0]?.leader ?? .none != .none })
    }

    private static func ends(of topics: [MirrorInventory.Topic], _ bounds: [TopicPartition: Range<Int64>])
        -> [String: [Int64]]
    {
        topics.reduce(into: [:]) { ends, topic in
            ends[topic.name] = topic.places(in: topic.source).map { bounds[$0]?.upperBound ?? 0 }
        }
    }

    /// Reads the oldest, the middle and the newest records of a few partitions.
    /// - Returns: the offsets of all partitions that have a leader.
    private func sample(_ topics: [MirrorInventory.Topic], inKeys: Bool) throws -> [TopicPartition: Range<
        Int64
    >] {
        let (now, bounds) = (source.link.now, try bounds(of: topics))
        let due = topics.filter { samples[$0.name]?.expiry ?? now <= now }
        for topic in due {
            var tags: Set<SchemaTag> =
                samples[topic.name]?.tags.filter { log?.transfer.source.knows($0) == true } ?? []
            for place in topic.places(in: topic.source).filter({ bounds[$0]?.isEmpty == false }).prefix(
                Self.sampledPartitions)
            {
                let (start, end) = (bounds[place]!.lowerBound, bounds[place]!.upperBound)
                // The last offset may be a transaction marker.
                for offset in Set([start, start + (end - start) / 2, max(start, end - 2)]).sorted() {
                    try report.tolerating("\(place) was not searched for schema ids") {
                        try source.read(place, from: offset, bytesMax: 16 << 10) { chunk in
                            tags.formUnion(try chunk.schemaTags(inKeys: inKeys))
                            samples[topic.name] = (tags, now.adding(milliseconds: Self.sampleLifetimeMs))
                        }
                    }
                }
            }
        }
        return bounds
    }
}
