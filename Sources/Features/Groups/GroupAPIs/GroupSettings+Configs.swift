import Groups
import Metadata

extension GroupSettings {
    /// As the broker's configuration says now.
    @_optimize(none)
    init(_ configs: EffectiveConfigs) {
        self.init()
        func number(_ name: String, else fallback: Int64) -> Int64 {
            configs.broker(name).value.flatMap { Int64(ConfigDefinition.trimmed($0)) } ?? fallback
        }
        sessionTimeoutMinMs = Int32(clamping: number("group.min.session.timeout.ms", else: 6000))
        sessionTimeoutMaxMs = Int32(clamping: number("group.max.session.timeout.ms", else: 1_800_000))
        initialRebalanceDelayMs = Int32(clamping: number("group.initial.rebalance.delay.ms", else: 3000))
        sizeMax = Int(number("group.max.size", else: .max))
        offsetMetadataBytesMax = Int(number("offset.metadata.max.bytes", else: 4096))
        offsetsBytesMax = Int(number("offsets.memory.max.bytes", else: 512 << 20))
        offsetsRetentionMs = number("offsets.retention.minutes", else: 10080) * 60_000
        retentionCheckMs = number("offsets.retention.check.interval.ms", else: 600_000)

        consumer.sessionTimeoutMs = Int32(clamping: number("group.consumer.session.timeout.ms", else: 45_000))
        consumer.heartbeatIntervalMs = Int32(clamping: number("group.consumer.heartbeat.interval.ms", else: 5000))
        consumer.heartbeatIntervalMinMs = Int32(clamping: number("group.consumer.heartbeat.least.interval.ms", else: 500))
        consumer.assignmentIntervalMs = number("group.consumer.assignment.interval.ms", else: 1000)
        share.sessionTimeoutMs = Int32(clamping: number("group.share.session.timeout.ms", else: 45_000))
        share.heartbeatIntervalMs = Int32(clamping: number("group.share.heartbeat.interval.ms", else: 5000))
        share.sizeMax = Int(number("group.share.max.size", else: 200))
        streams.read { Int32(clamping: configs.number("group.\($0)")) }
        streams.standbyReplicasMax = Int32(clamping: configs.number("group.streams.max.standby.replicas"))
        streams.sizeMax = Int(number("group.streams.max.size", else: .max))
        consumer.sizeMax = Int(number("group.consumer.max.size", else: .max))
        consumer.assignors = configs.list("group.consumer.assignors").map(Self.assignor)
        consumer.migration = configs.text("group.consumer.migration.policy").flatMap { .init(rawValue: $0.lowercased()) } ?? .bidirectional
    }

    /// Kafka takes the names of its classes, too.
    private static func assignor(_ name: String) -> String {
        switch name {
        case "org.apache.kafka.coordinator.group.assignor.UniformAssignor": "uniform"
        case "org.apache.kafka.coordinator.group.assignor.RangeAssignor": "range"
        default: name
        }
    }
}
