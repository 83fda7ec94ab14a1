import Admin
import Client
import Messages
import SchemaClient
import SchemaRegistry
import Vocabulary

/// Brings back the schemas of a restored topic, each before the first record that names it.
final class RestoredSchemas {
    private let topic: String
    private let transfer: SchemaTransfer
    /// The point is another cluster's, so an id that its registry lacks may mean something else here.
    private let checksUnknownIDs: Bool
    private let gate: SchemaGate

    init(of topic: String, in point: RestorePoints.Point, _ points: RestorePoints, isForced: Bool) throws {
        (self.topic, transfer) = (topic, SchemaTransfer(to: points.connection, keepsLatest: true))
        (checksUnknownIDs, gate) = (!points.isOwn, SchemaGate(transfer))
        try PointLog(TopicName.schemas, in: point, points)?.forEachChunk(
            isForced: isForced, didSkip: { throw Self.error("\(TopicName.schemas) cannot be read: \($0)") }
        ) {
            if $0.place.partition == 0 { try transfer.load($0) }
        }
    }

    /// Checks the subjects that are named after the topic. Changes nothing.
    func warnings(restoringAs name: String) throws -> [String] {
        let versions = transfer.source.versions(of: topic)
        try explaining { try transfer.copy(versions, validateOnly: true) }
        guard name != topic, let version = versions.first(where: { !$0.isInDefaultContext }) else {
            return []
        }
        return [
            "the records may use \(version.name); consumers of \(name) must name that context, or they read them with other schemas"
        ]
    }

    func copy(for chunk: FetchedChunk) throws {
        if transfer.source.isEmpty, !checksUnknownIDs { return }
        let marks = gate.unchecked(try chunk.schemaMarks(), of: topic)
        if marks.isEmpty { return }
        try explaining {
            try gate.admit(
                marks, in: chunk, of: topic, targetIDs: checksUnknownIDs ? gate.targetIDs(orAmong: marks) : []
            )
        }
    }

    private func explaining(_ body: () throws -> Void) throws {
        do { try body() } catch let failure as SchemaTransfer.Failure {
            guard case .refused(let reason) = failure else {
                throw Self.error(
                    "the topic has schemas, and no broker of this cluster has schema.registry.listener")
            }
            throw Self.error(reason)
        }
    }

    private static func error(_ reason: String) -> BackupError {
        BackupError(
            "\(reason); its records could be read with the wrong schema. If consumers use another registry, or you have imported the schemas, pass --no-schemas"
        )
    }
}
