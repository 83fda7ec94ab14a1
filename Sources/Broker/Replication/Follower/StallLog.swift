import BrokerRuntime
import Metadata
import Partitions
import Requests
import Vocabulary

/// Logs why followers make no progress.
final class StallLog {
    private let loop: LoopEnvironment
    private var stalls: ReplicationStalls = ReplicationStalls()

    init(loop: LoopEnvironment) {
        self.loop = loop
    }

    func clear(_ subject: ReplicationStalls.Subject) { stalls.clear(subject) }

    func note(
        _ partition: Partition, _ session: LeaderSession, _ reason: @autoclosure () -> String
    ) {
        guard let stalledMs = stalls.failed(.partition(partition.key), at: loop.now) else { return }
        loop.turn.log(
            .warning, "A follower makes no progress.",
            partition.id.logFields + [
                ("leader", "\(session.leader)"), ("log.end.offset", "\(partition.logEnd)"),
                ("stalled.ms", "\(stalledMs)"),
                ("reason", reason()),
            ])
    }

    func note(_ session: LeaderSession, _ reason: String) {
        guard !session.copies.isEmpty, let stalledMs = stalls.failed(.leader(session.leader), at: loop.now)
        else { return }
        loop.turn.log(
            .warning, "Followers cannot fetch from their leader.",
            [
                ("leader", "\(session.leader)"), ("partitions", "\(session.copies.count)"),
                ("stalled.ms", "\(stalledMs)"),
                ("reason", reason),
            ])
    }
}
