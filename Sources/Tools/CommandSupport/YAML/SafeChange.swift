import Vocabulary

/// The changes of a topic's or group's config that need no confirmation.
///
/// Most configs can delete data or weaken a guarantee in some state: a lower `segment.ms` brings compaction forward,
/// and fewer attempts give up tasks. Even the value that is in force can, where an unset config has its own meaning.
/// So only changes that are safe whatever else is set are listed, each by its full name.
enum SafeChange {
    case any
    /// To a number that is no lower. Neither may be negative, since those have other meanings.
    case higher
    /// The same, where a negative number means no limit.
    case higherLimit
    case to(String)
    /// Only to the value that is in force.
    case same

    private static let rules: [(SafeChange, names: [String])] = [
        (.higherLimit, ["retention.ms", "retention.bytes", "local.retention.ms", "local.retention.bytes"]),
        (
            .higher,
            [
                "delete.retention.ms", "min.compaction.lag.ms", "segment.ms", "segment.bytes",
                "min.insync.replicas", "share.delivery.count.limit", "share.task.timeout.ms",
            ]
        ),
        (.same, ["cleanup.policy", "message.timestamp.type"]),
        (
            .to("true"),
            [
                "deletion.protection.enable", "errors.deadletterqueue.group.enable",
                "errors.deadletterqueue.copy.record.enable", "share.order.by.key.enable",
            ]
        ),
        (.to("false"), ["write.caching", "unclean.leader.election.enable"]),
        (.to("payload"), ["key.schema.validation", "value.schema.validation"]),
        (.any, ["compression.type", "max.message.bytes", "share.retry.backoff.ms"]),
    ]

    static func allows(_ new: ConfigPair, from old: String?) -> Bool {
        let (before, after): (Double, Double) = (
            old.flatMap { Double($0.trimmed) } ?? .nan, Double(new.value) ?? .nan
        )
        switch rules.first(where: { $0.names.contains(new.name) })?.0 {
        case nil: return false
        case _ where new.matches(old), .any: return true
        case .higher: return before >= 0 && after >= before
        case .higherLimit: return after < 0 || before >= 0 && after >= before
        case .to(let value): return new.matches(value)
        default: return false
        }
    }
}
