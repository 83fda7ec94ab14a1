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
    }

    var isEnabled: Bool = false
    var url: String = "s3://bucket/original"
    var faults: [Fault] = []
    var latencyMs: Int64 = 5
    private var uploadIntervalMs: Int64 = 1000
    private var localRetentionMs: Int64 = 200
    private(set) var pageKeys: Int = 5
    private(set) var sizes: RemoteSizes = RemoteSizes()

    init() { (sizes.blockBytes, sizes.segmentBytes, sizes.pageSegments) = (400, 1200, 3) }

    static func drawn(from chance: inout SeededGenerator) -> StoreOptions {
        func pick<Value>(_ values: Value...) -> Value { values.randomElement(using: &chance)! }
        var options = StoreOptions()
        options.faults = Fault.allCases.filter { _ in pick(true, false) }
        (options.latencyMs, options.pageKeys) = (pick(1, 10, 40), pick(3, 20, 1000))
        (options.uploadIntervalMs, options.localRetentionMs) = (pick(600, 1500, 4000), pick(1, 200, 1500))
        (options.sizes.blockBytes, options.sizes.segmentBytes) = pick((100, 500), (400, 1200), (1000, 8000))
        options.sizes.pageSegments = pick(2, 4, 16)
        return options
    }

    var brokerProperties: [String: String] {
        guard isEnabled else { return [:] }
        return [
            "remote.log.storage.system.enable": "true",
            "remote.storage.url": url,
            "remote.storage.cache.bytes": "\(1 << 20)",
            "remote.storage.upload.interval.ms": "\(uploadIntervalMs)",
            "remote.log.manager.task.interval.ms": "200",
            "log.retention.check.interval.ms": "300",
        ]
    }

    /// - Parameter retentionMs: the topic's total retention, or -1.
    func topicConfigs(retentionMs: Int64) -> [(key: String, value: String)] {
        let localMs = retentionMs < 0 ? localRetentionMs : min(localRetentionMs, retentionMs)
        return [("remote.storage.enable", "true"), ("local.retention.ms", "\(localMs)")]
    }
}

extension SimulationOptions {
    /// Tiered storage needs the latest metadata.version.
    mutating func fitStore() {
        guard store.isEnabled else { return }
        startsAtInitialVersion = false
        faults.operations.faults.removeAll { $0 == .upgrade }
    }
}
