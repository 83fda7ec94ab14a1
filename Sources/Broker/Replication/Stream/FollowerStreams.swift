import Client
import HashTreeCollections
import Metadata
import Partitions
import Requests
import Vocabulary

/// Opens one loop's replication streams from leaders, and finds the stream of a partition.
final class FollowerStreams {
    private struct Link {
        var stream: FollowerStream?
        var isOpening: Bool = false
        var attemptedAt: Instant?
        /// Between attempts. It doubles, because a stream that stalls delays commits until its timeout.
        var pauseMs: Int64 = FollowerStreams.pausesMs.lowerBound
    }

    private static let pausesMs: ClosedRange<Int64> = 2000...32_000

    private let loop: LoopEnvironment
    private let peers: PeerConnections
    private let appender: FollowerAppender
    /// Set once, before the first partition is added.
    unowned var applier: FetchApplier!
    private var links: [BrokerID: Link] = [:]
    private var streams: [ObjectKey: FollowerStream] = [:]

    init(loop: LoopEnvironment, peers: PeerConnections, appender: FollowerAppender) {
        (self.loop, self.peers, self.appender) = (loop, peers, appender)
    }

    subscript(partition: Partition) -> FollowerStream? { streams[ObjectKey(partition)] }

    /// - Returns: false while there is no stream from the leader. One is then opened for a later call.
    func add(_ partition: Partition, at position: FollowerPosition, terms: StreamSource.Terms) -> Bool {
        var link = links[position.leader] ?? Link()
        if let stream = link.stream, !stream.isClosed {
            streams[ObjectKey(partition)] = stream
            stream.add(partition, at: position, terms: terms)
            return true
        }
        let waitedMs = link.attemptedAt.map(loop.now.milliseconds(since:)) ?? .max
        if link.isOpening || waitedMs < link.pauseMs { return false }
        link.pauseMs =
            waitedMs > 2 * Self.pausesMs.upperBound
            ? Self.pausesMs.lowerBound : min(2 * link.pauseMs, Self.pausesMs.upperBound)
        (link.isOpening, link.attemptedAt) = (true, loop.now)
        links[position.leader] = link
        open(from: position.leader, mayRepeat: true)
        return false
    }

    func remove(_ partition: Partition) {
        streams.removeValue(forKey: ObjectKey(partition))?.remove(partition)
    }

    func close(from leader: BrokerID) { links[leader]?.stream?.close() }

    /// The leader refuses the first request if it moves the connection to another loop.
    private func open(from leader: BrokerID, mayRepeat: Bool) {
        let call = ReplicaFetchCall(
            replica: loop.nodeID, replicaEpoch: loop.topology.image.brokers[loop.nodeID]?.epoch ?? -1,
            sessionID: 0, sessionEpoch: -1,
            entries: [], forgotten: [], limits: .init(waitMs: 0), opensStream: true)
        peers.send(call, to: leader, for: .stream) { [unowned self] result in
            var error: ErrorCode?
            if case .success(let response) = result {
                var at = response.bodyAt
                error = try? walkFetchResponse(response.frame.bytes, &at, version: response.version) { _ in }
                    .error
            }
            if error == .fetchSessionIdNotFound, mayRepeat { return open(from: leader, mayRepeat: false) }
            links[leader]?.isOpening = false
            guard error == ErrorCode.none, let connection = peers.takeConnection(to: leader, for: .stream)
            else { return }
            let stream = FollowerStream(connection, loop: loop, appender: appender, applier: applier)
            links[leader]?.stream = stream
        }
    }
}
