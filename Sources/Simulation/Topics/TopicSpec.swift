import Vocabulary

/// A topic of the ledger. Its features are independent of each other.
package struct TopicSpec: Sendable {
    package enum Policy: String, CaseIterable, Sendable { case delete, compact, compactDelete }

    /// No run lasts that long.
    static let longLocalRetentionMs: Int64 = 86_400_000
    static let longDeleteRetentionMs: Int64 = 86_400_000

    let name: String
    var policy: Policy = .delete
    /// It starts with the lower count, and may grow to the upper one.
    var partitions: ClosedRange<Int32> = 1...1
    var retentionMs: Int64 = -1
    var retentionBytes: Int64 = -1
    var segmentMs: Int64 = 500
    var deleteRetentionMs: Int64 = 500
    /// The operator sends DeleteRecords.
    var isTrimmed: Bool = false
    /// The operator deletes it, and creates it again.
    var isRecreated: Bool = false
    /// At first. The operator may switch that.
    var isTiered: Bool = false
    /// It has no `remote.storage.enable`, and relies on `StoreOptions.backsUpByDefault`.
    private var isTieredByDefault: Bool = false
    var switchesTiering: Bool = false
    /// Nil: the replicas keep everything, and the bucket is only a backup.
    var localRetentionMs: Int64?
    /// The share groups read it.
    var isQueue: Bool = false
    var isValidated: Bool = false
    /// At first. The operator switches that.
    var cachesWrites: Bool = false
    /// It has two replicas, and only `UncleanElection` writes to it.
    var isUnclean: Bool = false
    /// Its retention is a week, so every record must stay. Each partition has its own measured clients.
    var isRetained: Bool = false
    /// No record gets old enough to be compacted.
    var delaysCompaction: Bool = false
    private var dirtyRatio: Double = 0
    var hasCompactionDeadline: Bool { dirtyRatio != 0 && !delaysCompaction }
    private var minLagMs: Int = 0
    private var indexIntervalBytes: Int = 200
    private var compressionType: String = "producer"

    package init(_ name: String, _ policy: Policy = .delete) { (self.name, self.policy) = (name, policy) }

    /// From a list such as `compactDelete,tiered,expiring`. Nil if a word is unknown.
    init?(_ name: String, features list: String) {
        self.init(name)
        for word in list.split(separator: ",") {
            if let policy = Policy(rawValue: String(word)) {
                self.policy = policy
            } else {
                guard let feature = Self.features.first(where: { $0.key == word }) else { return nil }
                feature.value(&self)
            }
        }
    }

    static var features: KeyValuePairs<String, (inout TopicSpec) -> Void> {
        [
            "expiring": { $0.retentionMs = 3000 }, "trimmed": { $0.isTrimmed = true },
            "re-created": { $0.isRecreated = true }, "tiered": { $0.isTiered = true },
            "switched": { $0.switchesTiering = true }, "evicted": { $0.localRetentionMs = 200 },
            "cached": { $0.localRetentionMs = longLocalRetentionMs }, "queue": { $0.isQueue = true },
            "validated": { $0.isValidated = true }, "uncompacted": { $0.delaysCompaction = true },
            "unrolled": { $0.segmentMs = 60_000 },
            "backed-up": { ($0.isTiered, $0.isTieredByDefault) = (true, true) },
        ]
    }

    static func drawn(_ name: String, from chance: inout SeededGenerator) -> TopicSpec {
        var spec = TopicSpec(name, chance.pick(.delete, .delete, .delete, .compact, .compactDelete))
        spec.partitions = chance.pick(1...1, 1...1, 2...2, 1...3)
        if spec.policy != .compact {
            spec.retentionMs = chance.pick(-1, -1, 2000, 6000, 600_000)
            (spec.retentionBytes, spec.isTrimmed) = (chance.once(in: 8) ? 3000 : -1, chance.once(in: 2))
        }
        (spec.segmentMs, spec.deleteRetentionMs) = (chance.pick(200, 500, 2000), chance.pick(0, 300, 1000))
        (spec.isTiered, spec.switchesTiering) = (!chance.once(in: 4), chance.once(in: 3))
        spec.localRetentionMs = chance.pick(nil, longLocalRetentionMs, 1, 200, 1500)
        // A roll ends a tail in the bucket's packs.
        if spec.segmentMs == 2000, spec.policy == .delete, spec.retentionMs < 0, spec.retentionBytes < 0,
            spec.localRetentionMs ?? longLocalRetentionMs == longLocalRetentionMs
        {
            spec.segmentMs = 60_000
        }
        (spec.isQueue, spec.isValidated, spec.isRecreated) = (
            chance.once(in: 2), chance.once(in: 2), chance.once(in: 5)
        )
        (spec.dirtyRatio, spec.minLagMs) = (chance.pick(0, 0.1, 0.5), chance.pick(0, 0, 500))
        (spec.delaysCompaction, spec.indexIntervalBytes) = (chance.once(in: 4), chance.pick(1, 200, 4096))
        if chance.once(in: 3) {
            spec.compressionType = chance.pick("uncompressed", "gzip", "snappy", "lz4", "zstd")
        }
        return spec
    }

    var isCompacted: Bool { policy != .delete }
    /// Uploaded records leave the replicas, so that they are lost with the bucket.
    var evictsRecords: Bool { (isTiered || switchesTiering) && localRetentionMs != nil && !isCompacted }

    var configs: [(name: String, value: String)] {
        var configs: [(name: String, value: String)] = [
            ("cleanup.policy", policy == .compactDelete ? "compact,delete" : policy.rawValue),
            ("compression.type", compressionType),
            ("segment.ms", "\(segmentMs)"),
            ("index.interval.bytes", "\(indexIntervalBytes)"),
            ("retention.ms", "\(isRetained ? 7 * 86_400_000 : retentionMs)"),
            ("retention.bytes", "\(retentionBytes)"),
            ("file.delete.delay.ms", "1000"),
            ("message.timestamp.after.max.ms", "\(Int64.max)"),
        ]
        if isCompacted {
            configs += [
                ("delete.retention.ms", "\(deleteRetentionMs)"),
                ("min.cleanable.dirty.ratio", "\(dirtyRatio)"),
                ("min.compaction.lag.ms", "\(delaysCompaction ? 86_400_000 : minLagMs)"),
                ("max.compaction.lag.ms", "\(hasCompactionDeadline ? 3000 : Int64.max)"),
            ]
        }
        if isTiered, !isTieredByDefault { configs.append(("remote.storage.enable", "true")) }
        if isTiered || switchesTiering, let localRetentionMs {
            let limit = retentionMs < 0 ? localRetentionMs : min(localRetentionMs, retentionMs, 2000)
            configs.append(("local.retention.ms", "\(limit)"))
        }
        if isValidated { configs.append(("value.schema.validation", "payload")) }
        if cachesWrites { configs += [("write.caching", "true"), ("min.insync.replicas", "2")] }
        if isUnclean { configs.append(("min.insync.replicas", "1")) }
        return configs
    }
}

extension TopicSpec: CustomStringConvertible {
    package var description: String {
        let flags: KeyValuePairs<String, Bool> = [
            "trimmed": isTrimmed, "re-created": isRecreated, "tiered": isTiered,
            "switched": switchesTiering, "evicted": evictsRecords, "queue": isQueue, "validated": isValidated,
            "uncompacted": isCompacted && delaysCompaction, "write caching": cachesWrites,
            "retained": isRetained,
        ]
        let limits = "retention \(retentionMs) ms and \(retentionBytes) bytes, segments of \(segmentMs) ms"
        let words = ["\(policy)", "\(partitions) partitions", limits] + flags.filter(\.value).map(\.key)
        return "\(name) (\(words.joined(separator: ", ")))"
    }
}
