package import Metadata
package import Vocabulary

/// The keys of one history.
package struct BucketLayout: Sendable {
    package enum Kind: String, Sendable { case log, aborted, page, manifest }

    private let root: String

    package init(_ history: UUID128) { root = "\(history)/" }

    package var topics: String { root + "topics/" }
    /// Among the topics, so that one listing shows whether a history has any records.
    package var packs: String { topics + "packs/" }
    package var points: String { root + "restore/" }
    package var parts: String { root + "parts/" }
    package var leases: String { root + "leases/" }
    /// An empty object for each history that has taken this one over.
    package var claims: String { root + "claims/" }
    package var cluster: String { root + "cluster/" }
    package var tombstones: String { cluster + "expired/" }
    /// An empty object for each restore point, whose name describes it.
    package var labels: String { cluster + "labels/" }
    package var heartbeat: String { cluster + "heartbeat" }
    /// An empty object that is written when a collection has listed every partition.
    package var swept: String { cluster + "swept" }

    /// An empty object that is written before anything of that restore point is deleted.
    package func tombstone(of point: String) -> String { tombstones + point }

    package func marker(_ id: UInt64) -> String { cluster + "marker-" + String(id, radix: 16) }

    package func prefix(of key: TopicIDPartition) -> String { "\(topics)\(key.topic)/\(key.partition)/" }

    package func key(of part: RestoreSchedule.Part) -> String {
        "\(parts)\(sortableText(part.pointID))-\(part.digest)"
    }

    /// Of a packed object, it is the key of its pack.
    package static func key(_ name: ObjectName, _ kind: Kind, of partition: TopicIDPartition) -> String {
        if let pack = name.pack {
            return BucketLayout(name.history).packs
                + "\(sortableText(name.metadataOffset))-\(pack.series)-\(String(name.nonce, radix: 16)).pack"
        }
        return BucketLayout(name.history).prefix(of: partition)
            + "\(sortableText(name.metadataOffset))-\(name.leaderEpoch)-\(String(name.nonce, radix: 16)).\(kind.rawValue)"
    }

    package static func fileName(of key: String) -> String { String(key.split(separator: "/").last ?? "") }

    /// The metadata offset that a file name begins with. Nil for a key that is not Needletail's.
    package static func offset(in key: String) -> Int64? {
        fileName(of: key).split(separator: "-").first.flatMap { $0.utf8.count == 20 ? Int64($0) : nil }
    }

    /// Of a pack.
    package static func series(in key: String) -> Int64? {
        fileName(of: key).split(separator: "-").dropFirst().first.flatMap { Int64($0) }
    }

    /// Of a partition's object or a restore point.
    package static func nonce(in key: String) -> UInt64? {
        fileName(of: key).split(separator: ".").first?.split(separator: "-").last.flatMap {
            UInt64($0, radix: 16)
        }
    }
}
