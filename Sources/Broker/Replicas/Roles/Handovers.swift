import BrokerRuntime
import HashTreeCollections
import Metadata
import Partitions
import Vocabulary

/// Delays a planned leader change until the in-sync replicas have the old leader's whole log. Otherwise its successor
/// would lack records that were acknowledged with acks=1, and every replica would truncate them.
///
/// The controller commits the change as usual. The old leader then pauses its writes, and takes its new role when the
/// followers have caught up. A follower takes its own once the old leader refuses a fetch. To every other part of the
/// cluster, these brokers merely apply the metadata late, which they may do anyway.
struct Handovers {
    private struct Handover {
        let partition: Partition
        let from: BrokerID
        let deadline: Instant
        var next: PartitionState
        var position: Int64 = -1
        var progressedAt: Instant
    }

    private static let checkMs: Int64 = 2
    /// Lengthens the interval when very many partitions change their leaders.
    private static let partitionsPerMs: Int = 500
    /// A replica that does not advance for this long has failed, and the change goes ahead.
    private static let stallMs: Int64 = 1000

    private let loop: ControlEnvironment
    private var running: [TopicIDPartition: Handover] = [:]
    private var nextCheck: Instant = .distantFuture
    private var warning: RepeatedLine = RepeatedLine()

    init(loop: ControlEnvironment) { self.loop = loop }

    var isEmpty: Bool { running.isEmpty }
    var nextWake: Instant? { isEmpty ? nil : nextCheck }

    /// Begins or continues a handover, if `state` needs one. `takeEnded` returns it later.
    mutating func delays(_ state: PartitionState, of partition: Partition) -> Bool {
        let now = partition.leadership
        guard state.leaderEpoch > now.epoch else { return false }
        if let known = running[partition.key], known.partition === partition {
            if state.partitionEpoch > known.next.partitionEpoch { running[partition.key]?.next = state }
            return true
        }
        let from = now.isLed ? loop.nodeID : now.followed
        // Internal topics are written with acks=all.
        guard now.isLed || state.isr.contains(loop.nodeID), isPlanned(state, from: from),
            !TopicName.isInternal(partition.id.topic), !Canary.skipsHandover.isChosen,
            partition.beginHandover()
        else { return false }
        running[partition.key] = Handover(
            partition: partition, from: from,
            deadline: loop.now.adding(milliseconds: QuorumShared.handoverMaxMs), next: state,
            progressedAt: loop.now)
        nextCheck = loop.now
        return true
    }

    /// Whether a working leader is being replaced. The controller removes a failed one from the ISR, and does so
    /// before it records the fencing.
    private func isPlanned(_ state: PartitionState, from: BrokerID) -> Bool {
        guard state.leader != .none, state.leader != from, let broker = loop.image.brokers[from],
            !broker.isFenced, loop.image.demotions[from]?.impairsService != true
        else { return false }
        return state.isr.contains(from) || !state.replicas.contains(from) || broker.isShuttingDown
    }

    /// The states that may now be applied.
    mutating func takeEnded() -> [(partition: Partition, state: PartitionState)] {
        guard !isEmpty, loop.now >= nextCheck else { return [] }
        var ended: [(partition: Partition, state: PartitionState)] = []
        for (key, var handover) in running.sorted(by: { $0.key < $1.key }) {
            let progress = handover.partition.handoverProgress(to: handover.next)
            if progress.position != handover.position {
                (handover.position, handover.progressedAt) = (progress.position, loop.now)
            }
            let limit = min(handover.deadline, handover.progressedAt.adding(milliseconds: Self.stallMs))
            if !progress.isComplete, loop.now < limit, isPlanned(handover.next, from: handover.from) {
                running[key] = handover
                continue
            }
            if progress.risksRecords { warnOfLoss(in: handover) }
            handover.partition.endHandover()
            running[key] = nil
            ended.append((handover.partition, handover.next))
        }
        nextCheck = loop.now.adding(
            milliseconds: max(Self.checkMs, Int64(running.count / Self.partitionsPerMs)))
        return ended
    }

    private mutating func warnOfLoss(in handover: Handover) {
        guard handover.next.leader != loop.nodeID, let count = warning.occurred(at: loop.now) else { return }
        loop.log(
            .warning, "The new leader did not catch up in time; records written with acks=1 may be lost.",
            handover.partition.id.logFields + [("leader", "\(handover.next.leader)"), ("count", "\(count)")])
    }
}
