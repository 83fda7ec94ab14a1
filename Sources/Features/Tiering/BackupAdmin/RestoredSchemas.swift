import Admin
import Client
import Messages
import SchemaClient
import SchemaRegistry
import Schemas
import Vocabulary

/// Brings back the schemas of a restored topic, each before the first record that names it.
final class RestoredSchemas {
    private let topic: String
    private let transfer: SchemaTransfer
    /// The point is another cluster's, so an id that its registry lacks may mean something else here.
    private var checksUnknownIDs: Bool
    private var tags: Set<SchemaTag> = []

    init(of topic: String, in point: RestorePoints.Point, _ points: RestorePoints, isForced: Bool) throws {
        (self.topic, transfer) = (topic, SchemaTransfer(to: points.connection, keepsLatest: true))
        checksUnknownIDs = !points.isOwn
        let found: RestorePoints.Topic?
        do {
            found = try points.find(named: point.name, of: point.history, topic: TopicName.schemas).topics
                .first
        } catch ClientError.broker(.resourceNotFound, _) { found = nil }
        guard let log = found, let stored = log.partitions.first else { return }
        var offset = stored.startOffset
        while offset < stored.endOffset {
            let page = try points.read(point) {
                ($0.topicId, $0.partition, $0.offset, $0.force) = (log.topicId, 0, offset, isForced)
            }
            if let damage = page.damage.first {
                throw Self.error("\(TopicName.schemas) cannot be read: \(damage)")
            }
            let chunk = FetchedChunk(
                place: TopicPartition(topic: log.name, partition: 0), response: page.records,
                from: Offset(offset))
            try transfer.load(chunk)
            let next = page.records.isEmpty ? page.nextOffset : chunk.next.value
            offset = next > offset ? next : stored.endOffset
        }
    }

    private var versions: [RegistryExport.Version] {
        transfer.source.versions(of: topic, tags: tags, isSample: false)
    }

    /// Checks the subjects that are named after the topic. Changes nothing.
    func warnings(restoringAs name: String) throws -> [String] {
        try copy(validateOnly: true)
        guard name != topic, let version = versions.first(where: { !$0.isInDefaultContext }) else {
            return []
        }
        return [
            "the records may use \(version.name); consumers of \(name) must name that context, or they read them with other schemas"
        ]
    }

    func copy(for chunk: FetchedChunk) throws {
        if checksUnknownIDs {
            try requireUnknown(chunk.schemaTags(inKeys: false).filter { !transfer.source.knows($0) })
        }
        if transfer.source.isEmpty { return }
        let new = try chunk.schemaTags().subtracting(tags).filter(transfer.source.knows)
        if new.isEmpty { return }
        tags.formUnion(new)
        do { try copy(validateOnly: false) } catch {
            tags.subtract(new)
            throw error
        }
    }

    private func requireUnknown(_ found: Set<SchemaTag>) throws {
        for tag in found.subtracting(tags).sorted(by: { "\($0)" < "\($1)" }) where checksUnknownIDs {
            if case .id = tag, try transfer.targetKnows(tag) {
                throw Self.error(
                    "the topic seems to use the schema id \(tag), and the restore point has no \(TopicName.schemas) record to compare it with"
                )
            }
            tags.insert(tag)
            // Only binary data has so many.
            if tags.count > 10_000 { checksUnknownIDs = false }
        }
    }

    private func copy(validateOnly: Bool) throws {
        do { try transfer.copy(versions, validateOnly: validateOnly) } catch let failure
            as SchemaTransfer.Failure
        {
            guard case .refused(let reason) = failure else {
                throw Self.error(
                    "the topic has schemas, and no broker of this cluster has schema.registry.listener")
            }
            throw Self.error(reason)
        }
    }

    private static func error(_ reason: String) -> BackupError {
        BackupError(
            "\(reason); its records could be read with the wrong schema. If consumers use another registry, pass --no-schemas"
        )
    }
}
