import CommitLog
package import Metadata
import Synchronization
package import Vocabulary

extension Partition {
    /// The evidence for an election. Nil unless this replica is a follower in `epoch`: before that its log can still grow.
    package func logReport(in epoch: LeaderEpoch) -> LogReport? {
        standing.withLock { standing in
            guard standing.isFollowing(epoch), let history = standing.reader?.history else { return nil }
            var epochs: [LogReport.EpochEnd] = []
            var end = history.endOffset
            while epochs.count < LogReport.epochsMax, let last = history.epoch(at: end + -1) {
                epochs.append(LogReport.EpochEnd(epoch: last, end: end))
                guard let start = history.endOffset(of: LeaderEpoch(last.value - 1))?.offset else { break }
                end = start
            }
            return LogReport(
                partition: key, leaderEpoch: epoch,
                condition: standing.hasBeenInSync ? .verified : .restarted,
                end: history.endOffset, highWatermark: standing.highWatermark, epochs: epochs)
        }
    }
}
