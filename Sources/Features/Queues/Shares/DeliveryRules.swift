package import Metadata
import HashTreeCollections
import Vocabulary

/// The settings of one share group that its partition leaders apply.
package struct DeliveryRules: Equatable, Sendable {
    package var lockMs: Int64 = 30_000
    package var deliveryLimit: Int = 5
    package var lockedRecordsMax: Int = 2000
    package var allowsRenewal: Bool = true
    package var readsCommitted: Bool = false
    package var offsetReset: ShareOffsetReset = .latest
    package var backoffMs: Int64 = 0
    package var backoffMaxMs: Int64 = 0
    package var deadLetterTopic: String?
    package var copiesDeadRecords: Bool = false
    package var deadLetterPrefix: String = ""
    package var writeTimeoutMs: Int64 = 5000

    package init() {}

    @_optimize(none)
    package init(of group: String, _ configs: EffectiveConfigs) {
        func text(_ name: String) -> String {
            ConfigDefinition.trimmed(configs.group(group, name).value ?? "")
        }
        func number(_ name: String) -> Int64 { configs.boundedNumber(ofGroup: group, name) }
        lockMs = number("share.record.lock.duration.ms")
        deliveryLimit = Int(number("share.delivery.count.limit"))
        lockedRecordsMax = Int(number("share.partition.max.record.locks"))
        allowsRenewal = text("share.renew.acknowledge.enable").lowercased() == "true"
        readsCommitted = text("share.isolation.level") == "read_committed"
        // Earlier releases stored any value.
        offsetReset = ShareOffsetReset(text("share.auto.offset.reset")) ?? .latest
        (backoffMs, backoffMaxMs) = (number("share.retry.backoff.ms"), number("share.retry.backoff.max.ms"))
        deadLetterTopic = text(ShareConfig.deadLetterTopic).isEmpty ? nil : text(ShareConfig.deadLetterTopic)
        copiesDeadRecords = text(ShareConfig.copiesDeadRecords).lowercased() == "true"
        deadLetterPrefix = ConfigDefinition.trimmed(configs.text(ShareConfig.deadLetterPrefix) ?? "")
        writeTimeoutMs = Int64(configs.number("share.coordinator.write.timeout.ms"))
    }

    /// Doubles with each delivery. A maximum below the first delay is ignored.
    package func backoffMs(afterDeliveries count: Int) -> Int64 {
        min(backoffMs << Int64(min(max(0, count - 1), 30)), max(backoffMs, backoffMaxMs))
    }

    /// The most records in a response that includes this one. Nil if it sets no limit.
    ///
    /// A record that crashes its consumer uses up the deliveries of all records that came with it. So responses
    /// shrink in the second half of the attempts, and the last attempt is made alone.
    package func responseSizeMax(with entry: TaskEntry, requested: Int) -> Int? {
        let count = Int(entry.deliveries)
        // One release is no sign of such a record, even if only one attempt is left.
        if count == 0 || count == 1 && entry.lastDelivery.wasReleased { return nil }
        if count >= deliveryLimit - 1 { return 1 }
        let excess = count - max(2, (deliveryLimit + 1) / 2)
        if excess < 0 { return nil }
        return max(1, min(requested >> (excess + 1), (entry.lastDelivery.recordCount ?? .max) / 2))
    }
}
