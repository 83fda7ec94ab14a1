// What one group of consumers may have of its own. Its defaults are the broker's `group.*`.
extension ConfigCatalogue {
    /// Controllers before `MetadataVersion.streamsGroups` reject any change to a resource that has one of these.
    static let gatedStreamsConfigs: Set<String> = [
        "streams.initial.rebalance.delay.ms", "streams.assignment.interval.ms", "streams.assignor.offload.enable", "consumer.assignor.offload.enable",
    ]

    @_optimize(none)
    mutating func addGroupConfigs() {
        func addGroup(
            _ name: String, _ type: ConfigType, _ value: String, _ effect: ConfigDefinition.Effect = .later, _ validator: ConfigValidator = .any,
            does documentation: String
        ) {
            add(name, type, value, validator, reach: .clusterWide, effect, from: [.init("group.\(name)")], does: documentation)
        }
        addGroup(
            "consumer.session.timeout.ms", .int, "45000", .now, .atLeast(1),
            does: "A member that sends no heartbeat for this long is removed from the group.")
        addGroup(
            "consumer.heartbeat.interval.ms", .int, "5000", .now, .atLeast(1),
            does: """
                Interval between a member's heartbeats. Unless it is set on the group, the broker may \
                shorten it to group.consumer.heartbeat.least.interval.ms.
                """)
        addGroup(
            "consumer.assignment.interval.ms", .int, "1000", .now, .atLeast(0),
            does: "Minimum time between two computations of the group's assignment.")
        addGroup(
            "streams.session.timeout.ms", .int, "45000", .now, .atLeast(1),
            does: "A member that sends no heartbeat for this long is removed from the group.")
        addGroup(
            "streams.heartbeat.interval.ms", .int, "5000", .now, .atLeast(1),
            does: "Interval between a member's heartbeats. The broker shortens it as it does for consumer groups.")
        addGroup(
            "streams.num.standby.replicas", .int, "0", .now, .atLeast(0),
            does: "Number of standby replicas per stateful task.")
        addGroup(
            "streams.initial.rebalance.delay.ms", .int, "3000", .now, .atLeast(0),
            does: "How long an empty group waits for more members before it assigns tasks.")
        addGroup(
            "streams.assignment.interval.ms", .int, "1000", .now, .atLeast(0),
            does: "Minimum time between two computations of the group's assignment.")
        for kind in ["consumer", "streams"] {
            addGroup("\(kind).assignor.offload.enable", .boolean, "true", does: "Compute assignments on a background thread.")
        }
        addShareGroupConfigs()
    }

    /// Between which of the broker's settings a group's own must lie.
    static func bounds(ofGroup name: String) -> (min: String, max: String)? {
        guard let dot = name.firstIndex(of: "."), broker.definitions["group.\(name)"] != nil else { return nil }
        let (kind, rest) = (name[..<dot], name[name.index(after: dot)...])
        let (least, most) = ("group.\(kind).min.\(rest)", "group.\(kind).max.\(rest)")
        return broker.definitions[least] != nil && broker.definitions[most] != nil ? (least, most) : nil
    }
}
