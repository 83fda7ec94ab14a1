package import BrokerRuntime
import Consensus
import MetadataLog
package import Vocabulary

/// Publishes the voters and their lag to the metrics, a few times a second at most.
package struct QuorumReporter {
    private static let intervalMs: Int64 = 250

    private let metrics: Metrics
    private var nextReport = Instant(nanoseconds: .min)
    /// When this node was first seen in its current epoch and role.
    private var since: (epoch: LeaderEpoch, isLeader: Bool, time: Instant)?

    package init(metrics: Metrics) { self.metrics = metrics }

    package mutating func report(_ member: QuorumMember, now: Instant) {
        guard now >= nextReport else { return }
        nextReport = now.adding(milliseconds: Self.intervalMs)
        if since?.epoch != member.term || since?.isLeader != member.isLeader {
            since = (member.term, member.isLeader, now)
        }
        var gauges = QuorumGauges()
        gauges.voterCount = member.voterIDs.count
        gauges.isVoter = member.replica.raft.voters.contains(member.replica.me)
        gauges.epoch = member.term.value
        let replicas = member.failureReason == nil ? member.replica.raft.replicas : []
        for id in Set(replicas.filter(\.isVoter).map(\.key.id)).sorted() {
            // A node can appear with its old and its new directory.
            let candidates = replicas.filter { $0.isVoter && $0.key.id == id }
            guard let voter = candidates.max(by: { $0.lastHeard < $1.lastHeard }) else { continue }
            let lag = max(0, member.logEndOffset - voter.logEnd)
            gauges.voters.append(
                QuorumGauges.Voter(
                    id: id, lagRecords: lag,
                    lagNanoseconds: lag == 0 ? 0 : max(0, now - (voter.lastCaughtUp ?? since?.time ?? now)),
                    sinceContactNanoseconds: max(0, now - voter.lastHeard)))
        }
        metrics.publish(gauges)
    }
}
