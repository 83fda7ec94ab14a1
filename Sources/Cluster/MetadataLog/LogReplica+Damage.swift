import BrokerRuntime
import CommitLog
import Consensus
import Ports
import Vocabulary

/// Damage that a leader meets when it reads what others need.
extension LogReplica {
    /// The log cannot be read from `offset` on.
    func unreadable(_ offset: Offset, _ error: LogError) {
        if case .disk(let disk) = error, disk.isResourceShortage { return }  // The next heartbeat's response retries.
        if case .disk(let disk) = error, disk.reason != .corrupt { return fail("\(error)") }
        if offset >= committed { return giveUp(from: offset, error) }
        if !snapshots.replacesDamage {
            turn.log(
                .error, "Cannot read a metadata log entry; replacing it with a snapshot.",
                [("offset", String(offset.value)), ("reason", "\(error)")])
        }
        snapshots.replacesDamage = true
        snapshots.isWanted = true
    }

    /// No snapshot stands for an entry that is not committed: it is missing here, with all behind it, as it would be if a start had found
    /// the damage (see docs/internals/quorum.md). This replica leads no more, and gets it from those who have it.
    @_optimize(none)
    private func giveUp(from offset: Offset, _ error: LogError) {
        guard voters.voters.count > 1 else { return fail("\(error)") }
        let end = log.soundEnd(from: offset)
        turn.log(
            .error, "Cannot read a metadata log entry; truncating the log and fetching the rest from the other voters.",
            [("offset", String(end.value)), ("log.end.offset", String(log.endOffset.value)), ("reason", "\(error)")])
        var state = persisted
        let owes = LogPosition(end: log.endOffset, term: state.term)
        state.owes = max(owes, state.owes ?? owes)
        persist(state)
        if persisted == state { truncate(to: end) }
        if failure == nil { restart() }
    }
}
