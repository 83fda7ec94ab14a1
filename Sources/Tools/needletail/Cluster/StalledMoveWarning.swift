import Client
import ClientRuntime
import CommandSupport
import Messages
import Vocabulary

/// Explains why a command keeps waiting: a partition has no leader to copy from, or needs replicas that are down.
struct StalledMoveWarning {
    private var reported: Set<TopicPartition> = []
    private var held: Set<TopicPartition> = []
    private var absent: Set<Int32> = []
    private var nextCheck = now()

    private static let intervalMs: Int64 = 2000

    /// Warns once for each partition.
    mutating func check(_ reassignments: ListPartitionReassignmentsResponse, _ session: AdminSession) throws {
        guard !reassignments.topics.isEmpty, now() >= nextCheck else { return }
        nextCheck = now().adding(milliseconds: Self.intervalMs)
        let view = try session.refresh(topics: reassignments.topics.map(\.name))
        for id in reassignments.topics.flatMap(\.partitions).flatMap(\.addingReplicas)
        where view.brokers[BrokerID(id)] == nil && absent.insert(id).inserted {
            complain(
                "warning: replicas cannot move to broker \(id), which is not running. Start it, or choose others with 'needletail topic reassign'."
            )
        }
        let waiting: [TopicPartition] = reassignments.topics.flatMap { topic in
            topic.partitions.compactMap { move in
                let place: TopicPartition = TopicPartition(topic: topic.name, partition: move.partitionIndex)
                let staying: [Int32] = move.replicas.filter { !move.removingReplicas.contains($0) }
                let isCopied: Bool = move.addingReplicas.allSatisfy {
                    !staying.contains($0) || view[place]?.isr.contains($0) == true
                }
                return isCopied && staying.contains { view.brokers[BrokerID($0)] == nil }
                    && held.insert(place).inserted ? place : nil
            }
        }
        if !waiting.isEmpty {
            complain(
                "warning: the old replicas of \(abbreviated(waiting)) stay until enough of the others are in sync. "
                    + "Start or drain the brokers that are down, or lower min.insync.replicas.")
        }
        let moving = reassignments.topics.flatMap { topic in
            topic.partitions.map { TopicPartition(topic: topic.name, partition: $0.partitionIndex) }
        }
        let stalled = moving.filter { view[$0]?.leader == BrokerID.none && !reported.contains($0) }
        if stalled.isEmpty { return }
        reported.formUnion(stalled)
        complain(
            "warning: \(count(stalled.count, "partition")) cannot move without a leader: \(abbreviated(stalled)). "
                + "Start a broker that has the records, or accept their loss with "
                + "'needletail topic elect TOPIC --unclean'.")
    }
}

/// The first few partitions, for a one-line message.
func abbreviated(_ partitions: [TopicPartition]) -> String {
    let shown = partitions.sorted { ($0.topic, $0.partition) < ($1.topic, $1.partition) }.prefix(10)
    let names = shown.map { "\($0.topic)-\($0.partition)" }.joined(separator: ", ")
    return shown.count < partitions.count ? "\(names) and \(partitions.count - shown.count) more" : names
}
