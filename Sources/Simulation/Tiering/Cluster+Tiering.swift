import Metadata
import Vocabulary

/// Views of the newest metadata of any running broker.
extension Cluster {
    typealias Leader = (node: SimulatedNode, epoch: LeaderEpoch)

    func leader(of id: TopicPartition) -> Leader? {
        guard let state = state(of: id.topic, partition: id.partition), state.leader != .none else {
            return nil
        }
        return (node(Int(state.leader.value)), state.leaderEpoch)
    }

    func remoteLog(of id: TopicPartition) -> RemoteLogState? {
        guard let image = newestImage, let topic = image.topic(named: id.topic) else { return nil }
        return image.remote[TopicIDPartition(topic: topic.id, partition: id.partition)]
    }

    var restoreSchedule: RestoreSchedule { newestImage?.remote.schedule ?? RestoreSchedule() }

    /// Runs until a restore point that began after this call is complete.
    func awaitRestorePoint() {
        for _ in 0..<(restoreSchedule.phase == nil ? 1 : 2) {
            let previous = restoreSchedule.newest?.time
            require("restore points complete") {
                restoreSchedule.newest?.time != previous ? nil : "\(restoreSchedule); \(standing)"
            }
        }
    }
}
