import Vocabulary

/// Asks other brokers whether a leader still leads. One that does not yet know of its successor lacks the newer
/// records, and reports their offsets as out of range.
struct LeaderCheck: Sendable {
    /// Longer than a broker's default session, after which it knows that its metadata is stale.
    private static let waitMaxMs: Int64 = 10_000
    /// Longer than the backoff by which a failed request postpones all requests for metadata.
    private static let repeatMs: Int64 = 2000

    private var doubts: [TopicPartition: (epoch: LeaderEpoch, since: Instant, isConfirmed: Bool)] = [:]
    private var askedAt: [BrokerID: Instant] = [:]

    /// Call it again until it returns true, or the cluster's view has another leader.
    mutating func confirms(
        _ epoch: LeaderEpoch, of place: TopicPartition, in cluster: inout Cluster, at now: Instant
    ) -> Bool {
        guard let partition = cluster.view[place], partition.leaderEpoch == epoch else { return false }
        let since = doubts[place].flatMap { $0.epoch == epoch ? $0.since : nil } ?? now
        doubts[place] = (epoch, since, false)
        let awaited = Set(partition.replicas.map { BrokerID($0) } + [cluster.view.controller]).filter {
            $0 != partition.leader && cluster.view.brokers[$0] != nil
                && cluster.metadata.receivedAt[$0] ?? since <= since
        }
        if awaited.isEmpty || now.milliseconds(since: since) >= Self.waitMaxMs {
            doubts[place]?.isConfirmed = true
            return true
        }
        for broker in awaited.sorted() {
            if let last = askedAt[broker], last >= since, now.milliseconds(since: last) < Self.repeatMs {
                continue
            }
            askedAt[broker] = now
            cluster.requestMetadata(from: .broker(broker), at: now)
        }
        return false
    }

    func awaitsConfirmation(_ epoch: LeaderEpoch, of place: TopicPartition) -> Bool {
        doubts[place].map { $0.epoch == epoch && !$0.isConfirmed } ?? false
    }

    mutating func forget(_ place: TopicPartition) { if !doubts.isEmpty { doubts[place] = nil } }
}
