import CommitLog
package import Metadata
package import Vocabulary

/// A replica's relation to its remote log. The partition's short lock guards it.
package struct TierState {
    /// Keeps the replicas without a remote log small.
    private final class Box: Sendable {
        let value: RemoteLogState

        init(_ value: RemoteLogState) { self.value = value }
    }

    private var box: Box?
    /// On a follower that keeps records which its leader has only in the bucket.
    var leaderStart: Offset = 0
    var isConfigured: Bool = false
    /// The replica was elected, and leads once it has what the bucket has.
    package var isRestoring: Bool = false
    var holdsCompaction: Bool = false
    package var holdsEviction: Bool = false
    var isStartChecked: Bool = false
    /// A restore point is uploading the log, and retention has had to wait for that.
    var retentionHold: (isHeld: Bool, hasWaited: Bool) = (false, false)
    /// See `Reupload`.
    package var isReuploading: Bool = false
    var wasInSyncSinceReset: Bool = false

    var isUsed: Bool { box != nil }

    package var log: RemoteLogState? {
        get { box?.value }
        set {
            box = newValue.map(Box.init)
            // DeleteRecords waits until a follower has reported the new start, which the metadata now guarantees.
            if !hasRemoteRecords { leaderStart = min(leaderStart, newValue?.start ?? 0) }
        }
    }

    /// The bucket may have records that this replica has not. After a reset of the bucket, another replica may.
    var hasRemoteRecords: Bool { box?.value.manifest?.isBackup == false || isReuploading }

    /// The manifest decides, because a broker's default `cleanup.policy` can change under it.
    var isTiered: Bool { box?.value.manifest.map { !$0.isBackup } ?? isConfigured }

    /// Whether a log with this start may have left records to a bucket that no longer has them.
    func needsCheck(ofStart start: Offset) -> Bool {
        guard let box, !isStartChecked else { return false }
        return !hasRemoteRecords && start > box.value.start
    }

    package func logStart(local: Offset) -> Offset {
        guard let start = box?.value.start else { return local }
        return hasRemoteRecords || isRestoring ? start : max(start, local)
    }

    /// Whether an elected replica lacks uploaded records, or has others in their place.
    func isAhead(of reader: LogReader, electedIn state: PartitionState) -> Bool {
        guard let log, !Canary.leadsBehindBucket.isChosen else { return false }
        let history = reader.history
        if history.endOffset < log.requiredEnd { return true }
        // Compaction can hide an epoch, so a difference counts only if the log predates a doubtful election.
        guard let manifest = log.manifest, let epoch = history.epoch(at: manifest.end + -1),
            let latest = history.latestEpoch,
            latest < max(state.uncleanEpoch ?? .unknown, state.unverifiedEpoch ?? .unknown)
        else { return false }
        return manifest.isBackup ? latest < manifest.lastEpoch : epoch != manifest.lastEpoch
    }
}
