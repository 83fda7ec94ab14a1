import Ports
import Vocabulary

/// What follows the first invalid byte above the recovery point, and is about to be truncated.
///
/// A power loss leaves such a tail, of which nothing was acknowledged. So does damage to batches that were fsynced after
/// the last checkpoint or journal entry. The files cannot tell these apart, so the tail is saved.
struct DroppedTail {
    private let log: Log
    private let offset: Offset
    private var parts: [SavedTailWriter.Part] = []
    private(set) var validBatchCount: Int = 0
    /// The position of the first valid batch in the segment where the tail starts.
    private(set) var nextValidPosition: Int64?
    /// The end of the valid batches in later segments. A power loss rarely leaves any, except during a download:
    /// the old segment of a roll is fsynced no later than the new one.
    private var laterSegmentsEnd: Offset = 0

    init(of log: Log, segmentIndex: Int, position: Int64, offset: Offset) throws(DiskError) {
        (self.log, self.offset) = (log, offset)
        let first = log.segments[segmentIndex]
        let valid = try first.soundBatches(log.disk, behind: position, expected: offset)
        parts = SavedTailWriter.parts(of: first, from: position, offset, valid: valid)
        (validBatchCount, nextValidPosition) = (valid.count, valid.first?.position)
        for later in log.segments[(segmentIndex + 1)...] where later.size > 0 {
            let valid = try later.soundBatches(log.disk, behind: -1, expected: later.baseOffset)
            parts += SavedTailWriter.parts(of: later, from: 0, later.baseOffset, valid: valid)
            validBatchCount += valid.count
            laterSegmentsEnd = max(laterSegmentsEnd, valid.last?.end ?? 0)
        }
    }

    /// The checkpointed high watermark lies above its start.
    private var wasCommitted: Bool {
        offset < log.checkpoints?.marks(of: log.topicPartition, log.topicID).highWatermark ?? 0
    }

    /// - Returns: the warning for the operator.
    /// - Throws: `LogError.corrupted` if there is no room for the marker, or for a tail that is likely to be acknowledged.
    @_optimize(none)
    func save(_ start: RecoveryStart, now: Timestamp) throws -> String {
        let warning =
            "the records at offset \(offset) are not on the disk; "
            + "truncated \(validBatchCount) later batch(es) that were not known to be durable"
        // The quorum verifies the metadata log, and write caching promises nothing about a power loss.
        guard let tails = log.checkpoints?.savedTails, !start.cachesWrites else { return warning }
        // Until it is in sync again, this replica is weak evidence in an election. The copy is then released.
        var replica =
            start.acceptsMissingSegments
            ? nil : SavedReplica(reading: log.directory, of: log.topicID, on: log.disk)
        replica?.mayBeTornWrite = !wasCommitted
        let isLikelyAcknowledged = laterSegmentsEnd > start.backupEnd || wasCommitted
        let isUnresolved = isLikelyAcknowledged || replica != nil
        func write(_ parts: [SavedTailWriter.Part]) throws(DiskError) -> String {
            let name = try SavedTailWriter.save(
                parts, of: log.topicPartition, log.topicID, from: offset, isUnresolved: isUnresolved,
                replica: replica, on: log.disk, now: now)
            tails.add(name, isUnresolved ? .unresolved : .expendable, replica: replica)
            return name
        }
        do throws(DiskError) {
            return "\(warning), and saved them in \(try write(parts))"
        } catch {
            guard error.reason == .noSpace else { throw error }
            // The marker alone keeps the replica from confirming another.
            if !isLikelyAcknowledged, replica == nil || (try? write([])) != nil {
                return "\(warning); there is no room to save them"
            }
            throw LogError.corrupted(
                path: parts[0].segment.path, offset: offset, position: parts[0].range.lowerBound,
                detail:
                    "records are missing before \(validBatchCount) valid batch(es), and the disk needs twice their size free to save them"
            )
        }
    }
}
