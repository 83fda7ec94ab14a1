import BrokerRuntime
import CommitLog
import Metadata
import RemoteLog
import RemoteReads
import Replicas
import Vocabulary

/// Decides which uploads go into packs, and when a tail must leave them. See `Packing`.
///
/// A pack stays until its last partition has merged, so it must not hold records that are deleted before then.
struct PackPolicy {
    /// The series of the topics whose records outlast a pack. Any other is a `retention.ms`, so that the records of
    /// its packs expire together.
    private static let lastingSeries: Int64 = 0
    private static let tailMaxMs: Int64 = 86_400_000

    /// After this time, a tail is merged.
    let tailMs: Int64
    private let sizes: RemoteSizes
    private let image: ClusterImage
    private let now: Timestamp

    init(_ image: ClusterImage, sizes: RemoteSizes, uploadIntervalMs: Int64, now: Timestamp) {
        (self.image, self.sizes, self.now) = (image, sizes, now)
        tailMs = min(sizes.tailIntervals * uploadIntervalMs, Self.tailMaxMs)
    }

    /// Nil if compaction or `retention.bytes` could delete records while they are in a pack.
    func series(for config: LogConfig) -> Int64? {
        let packedBytes: Int64 = 3 * sizes.tailIntervals * Int64(sizes.packedBytesMax)
        guard image.metadataVersion >= .packedTails, !config.cleanupCompact,
            config.retentionBytes < 0 || config.retentionBytes >= packedBytes
        else { return nil }
        return (0..<2 * tailMs).contains(config.retentionMs) ? max(1, config.retentionMs) : Self.lastingSeries
    }

    /// - Parameter byteCount: what is not uploaded yet.
    /// - Returns: the series, or nil if the upload needs objects of its own.
    func series(extending log: RemoteLogState, by byteCount: Int, _ config: LogConfig) -> Int64? {
        guard byteCount <= sizes.packedBytesMax, log.restoredEnd <= log.end else { return nil }
        guard let manifest = log.manifest else { return byteCount > 0 ? series(for: config) : nil }
        guard !manifest.isBackup, !mustMerge(manifest, config) else { return nil }
        guard let tail = manifest.tail else { return byteCount > 0 ? series(for: config) : nil }
        let fits: Bool = Int(tail.byteCount) + byteCount <= sizes.segmentBytes - sizes.blockBytes
        return fits && manifest.name.history == image.history?.id ? series(for: config) : nil
    }

    /// Whether the manifest has a tail that must be merged even without new records.
    func mustMerge(_ manifest: RemoteLogState.Manifest, _ config: LogConfig) -> Bool {
        guard let tail = manifest.tail else { return false }
        // A drill leaves its original's packs alone.
        if let source = image.remote.source(manifest.name.history) { return source.isOwned }
        return tail.oldestPack <= image.remote.erasedPack && !Canary.keepsErasedPacks.isChosen
            || abs(now.milliseconds - tail.time) >= tailMs || manifest.packing?.series != series(for: config)
    }
}

extension ControlEnvironment {
    var packPolicy: PackPolicy {
        PackPolicy(
            image, sizes: remote.storage.sizes, uploadIntervalMs: remoteSettings.uploadIntervalMs,
            now: turn.now.timestamp)
    }
}
