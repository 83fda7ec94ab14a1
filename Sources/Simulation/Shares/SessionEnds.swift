import Vocabulary

/// When a broker may have released a member's locks because its session or connection had closed.
///
/// Members cannot tell: a crashed broker releases nothing, and a forwarding broker's connection can close unseen.
final class SessionEnds {
    private struct End {
        /// Nil for a connection from a broker, which may have forwarded any client's requests.
        let client: HostID?
        let broker: HostID
        let time: Instant
    }

    /// A new leader applies a release when it has loaded the queue. Until then, the old one can grant more locks.
    private static let loadMs: Int64 = 10_000

    private let isForwarded: Bool
    private var ends: [End] = []

    init(isForwarded: Bool) { self.isForwarded = isForwarded }

    func add(of peer: HostID, at broker: HostID, time: Instant) {
        let isClient = peer >= .client(KafkaClient.firstHost)
        if isClient || isForwarded {
            ends.append(End(client: isClient ? peer : nil, broker: broker, time: time))
        }
    }

    /// The earliest release of a lock that `client` requested from `broker` at `start`.
    func first(of client: HostID, lockedAt broker: HostID, since start: Instant) -> Instant? {
        let earlier = start.adding(milliseconds: -Self.loadMs)
        let end = ends[ends.partitionPoint(where: { $0.time >= earlier })...].first {
            $0.client ?? client == client && ($0.time >= start || $0.broker != broker || isForwarded)
        }
        return end.map { max($0.time, start) }
    }
}

extension Cluster {
    /// Covers every skew that any broker's clock has had.
    var pastSkewsMs: ClosedRange<Int64> {
        nodes.map(\.pastSkewsMs).reduce(0...0) {
            min($0.lowerBound, $1.lowerBound)...max($0.upperBound, $1.upperBound)
        }
    }
}
