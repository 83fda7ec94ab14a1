package import Admin
package import Vocabulary

/// Whether a worker that may not set its group's `share.auto.offset.reset` would skip tasks.
package enum QueueStartRisk: Equatable, Sendable {
    case absent, possible
    case certain(TopicPartition)

    /// - Parameters:
    ///   - partitions: the group's partitions of one topic.
    ///   - lacksSetting: false if the worker may not read the setting either.
    ///   - nonEmpty: returns those of the partitions that are known to have records.
    package init(
        _ partitions: [QueuePartition], partitionCount: Int, lacksSetting: Bool,
        nonEmpty: ([TopicPartition]) throws -> [TopicPartition]
    ) rethrows {
        let unstarted = partitions.filter { $0.startOffset == nil }
        let candidates = unstarted.filter { $0.error == .none }.map(\.place)
        if lacksSetting, !candidates.isEmpty, let place = try nonEmpty(candidates).first {
            self = .certain(place)
        } else {
            self =
                lacksSetting || !unstarted.isEmpty || partitions.count < partitionCount ? .possible : .absent
        }
    }
}
