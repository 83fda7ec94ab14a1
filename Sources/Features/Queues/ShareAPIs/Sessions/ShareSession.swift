import Metadata
import Requests
import Shares
import Vocabulary

/// The partitions that a member fetches over one connection (KIP-932).
final class ShareSession {
    struct Key: Hashable, Comparable {
        let group: ExactText
        let member: ExactText

        static func < (a: Key, b: Key) -> Bool { (a.group, a.member) < (b.group, b.member) }
    }

    private static let partitionsMax: Int = 100_000
    /// In all sessions of a broker. Each takes about 60 bytes.
    private static let brokerPartitionsMax: Int = 2_000_000

    let key: Key
    let member: MemberHash
    /// The epoch of the next request.
    private(set) var epoch: Int32 = 1
    /// The brokers that its requests were forwarded to.
    var upstreams: Set<BrokerID> = []
    private var partitions: [TopicIDPartition] = []
    private var known: Set<TopicIDPartition> = []
    private var fetchCount: Int = 0
    private let metrics: ShareMetrics

    init(_ key: Key, metrics: ShareMetrics) {
        (self.key, self.metrics) = (key, metrics)
        member = MemberHash(key.member.text)
    }

    func advanceEpoch() { epoch = epoch == .max ? 1 : epoch + 1 }

    /// Also restarts the rotation. Added to that of a forwarding broker, it would skip every other partition.
    func reset() {
        metrics.removeSessionPartitions(known.count)
        (epoch, partitions, known, fetchCount) = (1, [], [], 0)
    }

    /// Adds none if there would be too many.
    func update(adding added: [TopicIDPartition], removing removed: [TopicIDPartition]) throws(ShareError) {
        let new = Set(added.lazy.filter { [known] in !known.contains($0) })
        guard known.count + new.count <= Self.partitionsMax else {
            throw ShareError(.invalidRequest, "A share session has at most \(Self.partitionsMax) partitions.")
        }
        guard new.isEmpty || metrics.addSessionPartitions(new.count, limit: Self.brokerPartitionsMax) else {
            throw ShareError(
                .shareSessionLimitReached,
                "A broker's share sessions have at most \(Self.brokerPartitionsMax) partitions in all.")
        }
        partitions += added.filter { known.insert($0).inserted }
        if removed.isEmpty { return }
        known.subtract(removed)
        metrics.removeSessionPartitions(partitions.count - known.count)
        partitions.removeAll { !known.contains($0) }
    }

    /// Starts at another partition each time, so that a backlog in one does not starve the others.
    func partitionsToFetch() -> [TopicIDPartition] {
        fetchCount += 1
        guard partitions.count > 1 else { return partitions }
        let first = fetchCount % partitions.count
        return Array(partitions[first...] + partitions[..<first])
    }
}

/// The share sessions of one connection. They end with it, as in Kafka.
///
/// Kafka finds a session by group and member alone. Behind one address, a member's connections to different broker
/// ids can end at the same broker, and must not share a session.
final class ConnectionSessions: ConnectionResource {
    private var sessions: [ShareSession.Key: ShareSession] = [:]
    private let metrics: ShareMetrics
    private let didDisconnect: (ShareSession) -> Void

    init(metrics: ShareMetrics, didDisconnect: @escaping (ShareSession) -> Void) {
        self.metrics = metrics
        self.didDisconnect = didDisconnect
    }

    subscript(key: ShareSession.Key) -> ShareSession? { sessions[key] }

    /// Nil if the broker has too many sessions.
    func open(_ key: ShareSession.Key, limit: Int) -> ShareSession? {
        if sessions[key] == nil, metrics.openSession(limit: limit) {
            sessions[key] = ShareSession(key, metrics: metrics)
        }
        sessions[key]?.reset()
        return sessions[key]
    }

    func close(_ key: ShareSession.Key) {
        guard let session = sessions.removeValue(forKey: key) else { return }
        session.reset()
        metrics.closeSession()
    }

    func connectionClosed() {
        for key in sessions.keys.sorted() {
            didDisconnect(sessions[key]!)
            close(key)
        }
    }
}
