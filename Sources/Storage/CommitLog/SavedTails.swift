package import Ports
import Synchronization
package import Vocabulary

/// The copies of truncated records in one log directory: `<topic>-<partition>.<offset>.<time>-truncated`.
///
/// The time is part of the name, so that retention continues across restarts.
package final class SavedTails: Sendable {
    package enum State: Sendable {
        /// It may hold acknowledged records, and is kept until the operator removes its marker.
        case unresolved
        /// It holds uncommitted records, or the operator has resolved it.
        case expendable
        /// It is a resolved replica, or an earlier release saved it without recording which of these it is.
        case unknown
    }

    private struct Tail {
        let savedAt: Int64
        var state: State
        /// Set for an unresolved corrupt replica, which its new copy normally resolves.
        var replica: SavedReplica?
        var needsOperator: Bool = false
    }

    /// A file in the directory of an unresolved tail: empty, or a `SavedReplica`.
    package static let unresolvedMarker: String = "unresolved"
    private static let suffix: String = "-truncated"
    /// Topic names are cut to this length, because a file name has at most 255 bytes.
    private static let topicLengthMax: Int = 180

    private let tails = Mutex<[String: Tail]>([:])

    static func name(_ partition: TopicPartition, from offset: Offset, savedAt: Int64) -> String {
        "\(partition.topic.prefix(topicLengthMax))-\(partition.partition).\(offset).\(savedAt)\(suffix)"
    }

    /// Nil if the name is not a saved tail's. The topic is nil if the name may hold only a part of it.
    package static func parse(_ name: String) -> (topic: String?, partition: Int32, savedAt: Int64)? {
        guard name.hasSuffix(suffix) else { return nil }
        let parts = name.dropLast(suffix.count).split(separator: ".", omittingEmptySubsequences: false)
        let place = parts.dropLast(2).joined(separator: ".")
        guard let savedAt = parts.last.flatMap({ Int64($0) }), let dash = place.lastIndex(of: "-"),
            let partition = Int32(place[dash...].dropFirst())
        else { return nil }
        let topic = String(place[..<dash])
        return (topic.count < topicLengthMax ? topic : nil, partition, savedAt)
    }

    func add(_ name: String, _ state: State, replica: SavedReplica? = nil) {
        guard let savedAt = Self.parse(name)?.savedAt else { return }
        tails.withLock {
            $0[name] = Tail(
                savedAt: savedAt, state: state, replica: replica,
                needsOperator: $0[name]?.needsOperator ?? false)
        }
    }

    /// Reads a tail's state, or forgets the tail if its directory is gone. Ignores other names. Waits for the disk.
    package func load(_ name: String, from disk: any Disk) {
        guard Self.parse(name) != nil else { return }
        do throws(DiskError) {
            let files = try disk.list(name).map(\.name)
            let resolved: State = files.contains(SavedTailOrigin.fileName) ? .expendable : .unknown
            guard let marker = try disk.readWhole(name + "/" + Self.unresolvedMarker) else {
                return add(name, resolved)
            }
            add(name, .unresolved, replica: SavedReplica.decode(marker))
        } catch {
            // A read error must not release the records for deletion.
            guard error.reason == .notFound else { return add(name, .unresolved) }
            tails.withLock { $0[name] = nil }
        }
    }

    package var isEmpty: Bool { tails.withLock { $0.isEmpty } }

    /// Those that wait for the operator, sorted by name.
    package var unresolved: [String] {
        tails.withLock {
            $0.compactMap { $1.state == .unresolved && ($1.replica == nil || $1.needsOperator) ? $0 : nil }
        }.sorted()
    }

    /// The unresolved corrupt replicas, sorted by name.
    package var replicas: [(name: String, replica: SavedReplica)] {
        tails.withLock { $0.compactMap { name, tail in tail.replica.map { (name, $0) } } }.sorted {
            $0.0 < $1.0
        }
    }

    /// Whether a corrupt replica counts as `unresolved`.
    /// - Returns: whether that has changed.
    package func setNeedsOperator(_ name: String, _ isNeeded: Bool) -> Bool {
        tails.withLock { tails in
            guard tails[name]?.needsOperator == !isNeeded else { return false }
            tails[name]?.needsOperator = isNeeded
            return true
        }
    }

    /// Forgets the tails that are at least `retentionMs` old, except unresolved ones.
    /// - Returns: their directories, for the caller to remove.
    package func takeExpired(retentionMs: Int64, now: Timestamp, history: ClockHistory = .steady) -> [(
        name: String, state: State
    )] {
        tails.withLock { tails in
            let expired = tails.filter { _, tail in
                let time: Timestamp = history.deletionTime(for: tail.savedAt, at: now)
                return tail.savedAt <= time.milliseconds.subtracting(retentionMs) && tail.state != .unresolved
            }
            for name in expired.keys { tails[name] = nil }
            return expired.sorted { $0.key < $1.key }.map { ($0.key, $0.value.state) }
        }
    }
}
