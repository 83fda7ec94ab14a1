import RemoteLog
import Vocabulary

/// A run's object store, and how its brokers use it.
struct StoreOptions: Sendable {
    enum Fault: String, CaseIterable, Sendable {
        case outage, throttle, hang, slow
        /// A write fails and takes effect, possibly seconds later.
        case lateWrite
        case corruptRead
        /// Half of the partitions' objects are unreadable until the fault ends.
        case missingObjects, corruptObjects
        case refusedDeletes
        /// The objects of one in three partitions cannot be written, for seconds.
        case stuckPartitions
    }

    var isEnabled: Bool = false
    /// The URL alone enables the bucket, which then backs up every topic. Otherwise topics opt in.
    var backsUpByDefault: Bool = false
    var url: String = "s3://bucket/original"
    var faults: [Fault] = []
    var latencyMs: Int64 = 5
    var pointRetentionMs: Int64 = 0
    /// `follower.fetch.last.tiered.offset.enable`
    var skipsUploaded: Bool = false
    private var uploadIntervalMs: Int64 = 1000
    private(set) var pageKeys: Int = 5
    var sizes: RemoteSizes = RemoteSizes()

    init() {
        (sizes.blockBytes, sizes.segmentBytes, sizes.pageSegments, sizes.chunkBytes) = (400, 1200, 3, 100)
        (sizes.tailPageSegments, sizes.packedBytesMax, sizes.packedPartitionsMin, sizes.tailIntervals) = (
            2, 600, 1, 6
        )
    }

    static func drawn(from chance: inout SeededGenerator) -> StoreOptions {
        var options = StoreOptions()
        options.faults = Fault.allCases.filter { _ in chance.pick(true, false) }
        (options.latencyMs, options.pageKeys) = (chance.pick(1, 10, 40), chance.pick(3, 20, 1000))
        options.uploadIntervalMs = chance.pick(600, 1500, 4000)
        (options.sizes.blockBytes, options.sizes.segmentBytes) = chance.pick(
            (100, 500), (400, 1200), (1000, 8000))
        options.sizes.pageSegments = chance.pick(2, 4, 16)
        options.sizes.packedBytesMax = options.sizes.segmentBytes / 2
        (options.pointRetentionMs, options.skipsUploaded) = (chance.pick(0, 3000, 12_000), chance.once(in: 3))
        return options
    }

    var brokerProperties: [String: String] {
        guard isEnabled else { return [:] }
        var properties: [String: String] = [
            "remote.storage.url": url,
            "remote.storage.cache.bytes": "\(1 << 20)",
            "remote.storage.upload.interval.ms": "\(uploadIntervalMs)",
            "remote.storage.restore.retention.ms": "\(pointRetentionMs)",
            "follower.fetch.last.tiered.offset.enable": "\(skipsUploaded)",
            "remote.log.manager.task.interval.ms": "200",
            "log.retention.check.interval.ms": "300",
            // The backups of the internal topics then follow their compactions.
            "log.roll.ms": "2000",
            "log.cleaner.min.cleanable.ratio": "0.1",
        ]
        if !backsUpByDefault {
            properties["remote.log.storage.system.enable"] = "true"
            properties["log.remote.storage.enable"] = "false"
        }
        return properties
    }
}
