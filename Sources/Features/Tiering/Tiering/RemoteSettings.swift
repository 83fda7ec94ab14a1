import Metadata

/// The broker's properties for tiered storage.
struct RemoteSettings {
    /// Also while `metadata.version` is too low.
    let isConfigured: Bool
    let isEnabled: Bool
    let url: String
    let taskIntervalMs: Int64
    let uploadIntervalMs: Int64
    let leaseMs: Int64
    /// Whether restore points can be partial, and are marked before they are deleted.
    let retainsPoints: Bool
    let pointRetentionMs: Int64
    let copyBytesPerSecond: Int64

    init(_ configs: EffectiveConfigs) {
        // Leaves room for arithmetic.
        func duration(_ name: String) -> Int64 { min(max(1, Int64(configs.number(name))), 1 << 40) }
        (isEnabled, url) = (
            configs.hasRemoteStorage, ConfigDefinition.trimmed(configs.text(TieringConfig.url) ?? "")
        )
        isConfigured = configs.isRemoteStorageConfigured
        uploadIntervalMs = duration("remote.storage.upload.interval.ms")
        taskIntervalMs = min(duration("remote.log.manager.task.interval.ms"), uploadIntervalMs)
        leaseMs = duration("remote.storage.restore.lease.ms")
        retainsPoints = configs.image.metadataVersion >= .retainedPoints
        pointRetentionMs =
            retainsPoints ? min(Int64(configs.number("remote.storage.restore.retention.ms")), 1 << 50) : 0
        copyBytesPerSecond = Int64(configs.number("remote.log.manager.copy.max.bytes.per.second"))
    }

    func backoffMs(afterFailures count: Int) -> Int64 {
        min(100 << min(count, 20), max(taskIntervalMs, 1000))
    }
}
