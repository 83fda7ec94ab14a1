import Vocabulary

/// The changes of a topic's or group's config that can neither delete data sooner nor weaken a guarantee.
///
/// A config that is not listed has none, so a new one needs confirmation until it is classified here.
enum SafeChange {
    case any
    /// To a number that is no lower. Neither may be negative, since those have other meanings.
    case higher
    /// The same, where a negative number means no limit.
    case higherLimit
    case to(String)
    /// Also where the value looks unchanged, because an unset config has its own meaning.
    case onlyTo(String)
    case fewerItems

    /// The first entry with a matching prefix applies.
    private static let rules: [(SafeChange, prefixes: [String])] = [
        (.higherLimit, ["retention.", "local.retention."]),
        (
            .higher,
            [
                "delete.retention.ms", "min.compaction.lag.ms", "max.compaction.lag.ms",
                "min.cleanable.dirty.ratio",
                "min.insync.replicas", "share.retention.max.ms",
            ]
        ),
        (.fewerItems, ["cleanup.policy"]),
        (.onlyTo("true"), ["remote.storage.enable"]),
        (
            .to("true"),
            [
                "deletion.protection.enable", "errors.deadletterqueue.group.enable",
                "errors.deadletterqueue.copy.record.enable", "share.keep.tasks.enable",
                "share.order.by.key.enable",
                "confluent.key.schema.validation", "confluent.value.schema.validation",
            ]
        ),
        (.to("false"), ["write.caching", "unclean.leader.election.enable", "remote.log."]),
        (.to("payload"), ["key.schema.validation", "value.schema.validation"]),
        (.to("LogAppendTime"), ["message.timestamp.type"]),
        (.to("earliest"), ["share.auto.offset.reset"]),
        (.to("read_committed"), ["share.isolation.level"]),
        (.to("needletail"), ["share.defaults"]),
        (
            .any,
            [
                "balancer.", "compression.", "file.delete.delay.ms", "flush.", "index.interval.bytes",
                "max.message.bytes", "message.timestamp.", "preallocate", "segment.", "leader.replication.",
                "follower.replication.", "share.adaptive.", "share.delivery.", "share.heartbeat.",
                "share.partition.",
                "share.record.", "share.renew.", "share.retry.", "share.session.", "share.task.", "consumer.",
                "streams.",
            ]
        ),
    ]

    static func allows(_ new: ConfigPair, from old: String?) -> Bool {
        let rule: SafeChange? = rules.first { $0.prefixes.contains(where: new.name.hasPrefix) }?.0
        if case .onlyTo(let value) = rule { return new.matches(value) }
        if new.matches(old) { return true }
        let (before, after): (Double, Double) = (
            old.flatMap { Double($0.trimmed) } ?? .nan, Double(new.value) ?? .nan
        )
        switch rule {
        case .any: return true
        case .higher: return before >= 0 && after >= before
        case .higherLimit: return after < 0 || before >= 0 && after >= before
        case .to(let value): return new.matches(value)
        case .fewerItems: return ConfigPair.items(of: new.value).isSubset(of: ConfigPair.items(of: old ?? ""))
        case .onlyTo, nil: return false
        }
    }
}
