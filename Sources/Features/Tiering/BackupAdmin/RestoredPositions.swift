import Admin
import Client
import Messages
import Vocabulary

/// Brings back the positions of groups and queues in a restored topic. See `ClusterImage.awaitsPositions`.
struct RestoredPositions {
    private(set) var warnings: [String] = []
    private var stored: StoredPositions
    private let connection: any MetadataConnection

    /// Reads the point, and changes nothing.
    init(
        of topic: RestorePoints.Topic, in point: RestorePoints.Point, _ points: RestorePoints, isForced: Bool
    )
        throws
    {
        (stored, connection) = (StoredPositions(of: topic), points.connection)
        for name in [TopicName.consumerOffsets, TopicName.shareGroupState] {
            guard let log = try PointLog(name, in: point, points) else { continue }
            var skipped: [String] = []
            do {
                try log.forEachChunk(isForced: isForced, didSkip: { skipped.append($0) }) {
                    try stored.replay($0)
                }
            } catch ClientError.broker(.resourceNotFound, let message?) {
                throw ClientError.broker(
                    .resourceNotFound, message + " To restore only the records, pass --no-positions.")
            }
            warnings += log.warnings.filter { !point.warnings.contains($0) }
            warnings += skipped.map { "some positions may be missing or old: \($0)" }
        }
    }

    var groups: [String] { stored.groups.map(\.id) }
    var queues: [String] { stored.queues.map(\.id) }

    /// Call once the records are complete. Repeating it does no harm.
    /// - Parameter isExclusive: consumers are waiting for these positions, so groups with members accept them too.
    /// - Returns: the groups and queues that have refused their positions, with the reasons.
    func write(to topic: String, isExclusive: Bool) throws -> [(id: String, reason: String)] {
        var refusals: [(id: String, reason: String)] = []
        func attempt(_ id: String, _ body: () throws -> ErrorCode?) throws {
            let refusal: ErrorCode? = try connection.retrying {
                let code: ErrorCode? = try body()
                if let code, code.isRetriable { throw ClientError.broker(code, "group \(id)") }
                return code
            }
            if let refusal { refusals.append((id, Self.explain(refusal))) }
        }
        for (id, offsets) in stored.groups {
            let places: GroupOperations.Offsets = Dictionary(
                uniqueKeysWithValues: offsets.map { (TopicPartition(topic: topic, partition: $0), $1) })
            try attempt(id) {
                try GroupOperations(connection).commit([(id, places)])[0].map(\.error).first { $0 != .none }
            }
        }
        for (id, queues) in stored.queues {
            try attempt(id) {
                try QueueRestore(of: id, in: topic, connection).run(queues, isExclusive: isExclusive)
            }
        }
        return refusals
    }

    private static func explain(_ refusal: ErrorCode) -> String {
        switch refusal {
        case .nonEmptyGroup: "it has members"
        case .groupAuthorizationFailed: "that needs read on the group"
        case .groupIdNotFound: "its id now belongs to another type of group"
        default: "its coordinator responds with \(refusal.name)"
        }
    }
}
