import Records
import Vocabulary

/// Finds corrupt leader epochs in copied batches. No checksum covers the field, so its neighbours must confirm it.
struct EpochCheck {
    /// Time for the leader to repair the batch from another replica.
    static let patienceMs: Int64 = 60_000

    private var refused: (offset: Int64, atMs: Int64) = (-1, 0)

    /// - Returns: the epoch that the batch counts for, or nil if it is refused. One that is not repaired in time is copied
    ///   as part of the previous epoch, because its records are intact.
    mutating func epoch(
        of header: BatchHeader, after previous: LeaderEpoch?, before next: BatchHeader?, max: LeaderEpoch,
        now: Timestamp
    ) -> Int32? {
        let epoch: Int32 = header.partitionLeaderEpoch
        if epoch == previous?.value || epoch == next?.partitionLeaderEpoch { return epoch }
        if epoch >= previous?.value ?? .min, epoch <= min(max.value, next?.partitionLeaderEpoch ?? .max) {
            return epoch
        }
        if refused.offset != header.baseOffset { refused = (header.baseOffset, now.milliseconds) }
        return now.milliseconds - refused.atMs >= Self.patienceMs ? previous?.value ?? -1 : nil
    }
}
