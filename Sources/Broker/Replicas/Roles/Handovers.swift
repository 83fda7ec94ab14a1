import BrokerRuntime
import Metadata
import Partitions
import Vocabulary

/// Advances the `Handover` of each partition that this broker leads, and for which the controller has named a next leader.
struct Handovers {
    private static let checkMs: Int64 = 2
    /// Lengthens the interval when very many partitions change their leaders.
    private static let partitionsPerMs: Int = 500

    private let loop: ControlEnvironment
    private var running: Set<TopicIDPartition> = []
    private var nextCheck: Instant = .distantFuture
    private var ready: [PartitionProposal] = []

    init(loop: ControlEnvironment) { self.loop = loop }

    var nextWake: Instant? { !ready.isEmpty ? loop.now : running.isEmpty ? nil : nextCheck }

    /// Call it after the replica has taken this state.
    mutating func note(_ state: PartitionState, of partition: Partition) {
        guard state.leader == loop.nodeID, state.nextLeader != .none else { return }
        if partition.hasNeverServed {
            return ready.append(
                .completingHandover(of: partition.key, state.leaderEpoch, state.partitionEpoch))
        }
        if running.isEmpty { nextCheck = loop.now }
        running.insert(partition.key)
    }

    /// The requests that complete handovers.
    mutating func takeProposals() -> [PartitionProposal] {
        guard ready.isEmpty else { return exchange(&ready, with: []) }
        guard let nextWake, loop.now >= nextWake else { return [] }
        loop.broker.quorum.lastHandoverAt = loop.now
        // A log move replaces the `Partition`.
        running = running.filter { loop.schedule.partition($0)?.isHandingOver == true }
        nextCheck = loop.now.adding(
            milliseconds: max(Self.checkMs, Int64(running.count / Self.partitionsPerMs)))
        return running.sorted().compactMap { loop.schedule.partition($0)?.advanceHandover(at: loop.now) }
    }
}
