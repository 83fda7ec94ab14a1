import Metadata

/// The broker's `group.streams.*` properties.
package struct StreamsSettings: Equatable, Sendable {
    package var sessionTimeoutMs: Int32 = 45_000
    package var heartbeatIntervalMs: Int32 = 5000
    package var initialDelayMs: Int32 = 3000
    package var assignmentIntervalMs: Int32 = 1000
    package var standbyReplicas: Int32 = 0
    package var standbyReplicasMax: Int32 = 2
    package var sizeMax: Int = .max

    package init() {}

    /// Reads the values that a group can override.
    /// - Parameter number: receives the name of a group config.
    package mutating func read(_ number: (String) -> Int32?) {
        sessionTimeoutMs = number("streams.session.timeout.ms") ?? sessionTimeoutMs
        heartbeatIntervalMs = number("streams.heartbeat.interval.ms") ?? heartbeatIntervalMs
        initialDelayMs = number("streams.initial.rebalance.delay.ms") ?? initialDelayMs
        assignmentIntervalMs = number("streams.assignment.interval.ms") ?? assignmentIntervalMs
        standbyReplicas = number("streams.num.standby.replicas") ?? standbyReplicas
    }

    func overridden(by group: String, in image: ClusterImage) -> StreamsSettings {
        var own = self
        own.read { image.number($0, ofGroup: group) }
        own.standbyReplicas = min(own.standbyReplicas, max(standbyReplicas, standbyReplicasMax))
        return own
    }
}
