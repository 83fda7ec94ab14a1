import Metadata
import Vocabulary

/// Orders the reported logs of one partition. Each log gets a rank, so the order is total, and does not depend on which
/// logs are compared first.
struct LogOrder {
    /// The fields decide in this order, and the greater rank wins.
    struct Rank: Comparable {
        /// It lacks no record that another replica knows to be committed.
        let holdsKnownCommits: Bool
        /// A leader can commit records of older epochs without writing any of its own, while a deposed leader keeps an
        /// uncommitted tail of a newer epoch. Such a tail diverges from a member's log, however short that is.
        let isTrusted: Bool
        let lastEpoch: LeaderEpoch
        let end: Offset
        let isCompleteMember: Bool
        /// The earlier start wins. Without the bucket, followers delete the records before their leader's start.
        let start: Offset
        let isHealthy: Bool

        private var fields: [Int64] {
            [
                holdsKnownCommits ? 1 : 0, isTrusted ? 1 : 0, Int64(lastEpoch.value), end.value,
                isCompleteMember ? 1 : 0, -start.value, isHealthy ? 1 : 0,
            ]
        }

        static func < (a: Rank, b: Rank) -> Bool { a.fields.lexicographicallyPrecedes(b.fields) }
    }

    private let state: PartitionState
    private let logs: [LogReport]
    private let memberLogs: [LogReport]
    private let trustsOnlyMembers: Bool

    /// - Parameter trustsOnlyMembers: the complete members are confirmed, so what others hold beyond them is uncommitted.
    init(_ replicas: [ReplicaEvidence], of state: PartitionState, trustsOnlyMembers: Bool) {
        (self.state, self.trustsOnlyMembers) = (state, trustsOnlyMembers)
        logs = replicas.compactMap(\.log)
        memberLogs = replicas.filter { $0.isMember && $0.canLead }.compactMap(\.log)
    }

    func rank(of replica: ReplicaEvidence) -> Rank {
        guard let log = replica.log else { invariantFailed("absent replica \(replica.broker) has no rank") }
        let isTrusted: Bool =
            trustsOnlyMembers
            ? replica.isCompleteMember : replica.isMember || !memberLogs.contains { Self.diverge(log, $0) }
        // A log that retention has emptied names no epoch. It continues those that end no later.
        let lastEpoch: LeaderEpoch =
            log.epochs.isEmpty ? logs.filter { $0.end <= log.end }.map(\.lastEpoch).max()! : log.lastEpoch
        return Rank(
            holdsKnownCommits: !logs.contains { hasCommitted($0, missingFrom: log) }, isTrusted: isTrusted,
            lastEpoch: lastEpoch, end: log.end, isCompleteMember: replica.isCompleteMember, start: log.start,
            isHealthy: replica.isHealthy)
    }

    /// Among equals, the first.
    func best(of replicas: [ReplicaEvidence]) -> ReplicaEvidence? {
        replicas.map { (replica: $0, rank: rank(of: $0)) }.max { $0.rank < $1.rank }?.replica
    }

    func hasCommitted(_ log: LogReport, missingFrom other: LogReport) -> Bool {
        guard isCurrent(log) else { return false }
        let committed: Offset = min(log.highWatermark, log.end)
        if let common = log.commonEnd(with: other) { return committed > common }
        // What they shared may be older than the reported epochs, or removed by retention.
        return committed > (other.lastEpoch > log.lastEpoch ? other.end : min(other.highWatermark, other.end))
    }

    /// False if an unclean election may have given up its records, or if its epoch comes from another history.
    func isCurrent(_ log: LogReport) -> Bool {
        log.lastEpoch <= state.leaderEpoch && state.uncleanEpoch.map { log.lastEpoch >= $0 } ?? true
    }

    /// Without a common epoch, one log may only be far behind. The other then lists too few epochs to reach back to it,
    /// or retention has deleted them, which it does only below the high watermark.
    private static func diverge(_ a: LogReport, _ b: LogReport) -> Bool {
        if let common = a.commonEnd(with: b) { return common < min(a.end, b.end) }
        let (older, newer) = a.lastEpoch < b.lastEpoch ? (a, b) : (b, a)
        return newer.end <= older.end
            || newer.epochs.count < LogReport.epochsMax && newer.highWatermark < older.end
    }
}
