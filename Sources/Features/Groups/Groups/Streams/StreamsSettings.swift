package import Configuration
import HashTreeCollections
import Metadata

/// The broker's `group.streams.*` properties.
package struct StreamsSettings: Equatable, Sendable {
    package var sessionTimeoutMs: Int32
    package var heartbeatIntervalMs: Int32
    package var initialDelayMs: Int32
    package var assignmentIntervalMs: Int32
    package var standbyReplicas: Int32
    package var standbyReplicasMax: Int32
    package var sizeMax: Int

    package init(_ values: some SettingSource = DefaultSettings()) {
        sessionTimeoutMs = values[GroupProperties.streamsSessionTimeoutMs]
        heartbeatIntervalMs = values[GroupProperties.streamsHeartbeatIntervalMs]
        initialDelayMs = values[GroupProperties.streamsInitialRebalanceDelayMs]
        assignmentIntervalMs = values[GroupProperties.streamsAssignmentIntervalMs]
        standbyReplicas = values[GroupProperties.streamsNumStandbyReplicas]
        standbyReplicasMax = values[GroupProperties.streamsMaxStandbyReplicas]
        sizeMax = values[GroupProperties.streamsMaxSize]
    }

    func overridden(by group: String, in image: ClusterImage) -> StreamsSettings {
        let values = image.config(ConfigResource(.group, group))
        if values.isEmpty { return self }
        func read(_ setting: Setting<Int32>, into field: inout Int32) {
            if let text = values[setting.name] { field = setting.value(from: text) }
        }
        var own = self
        read(GroupProperties.streamsSessionTimeoutMs, into: &own.sessionTimeoutMs)
        read(GroupProperties.streamsHeartbeatIntervalMs, into: &own.heartbeatIntervalMs)
        read(GroupProperties.streamsInitialRebalanceDelayMs, into: &own.initialDelayMs)
        read(GroupProperties.streamsAssignmentIntervalMs, into: &own.assignmentIntervalMs)
        read(GroupProperties.streamsNumStandbyReplicas, into: &own.standbyReplicas)
        own.standbyReplicas = min(own.standbyReplicas, max(standbyReplicas, standbyReplicasMax))
        return own
    }
}
