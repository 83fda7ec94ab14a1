import BrokerRuntime
import HashTreeCollections
import Metadata
import Partitions
import Vocabulary

/// At level 22, the controller commits a planned leader change at once. The replicas then apply it a moment late, with
/// the old leader's writes paused, so that a rolling upgrade keeps the records that were acknowledged with acks=1.
struct UnrecordedHandovers {
    private static let delayMs: Int64 = 300

    private let loop: ControlEnvironment
    private var deadlines: [TopicIDPartition: (after: LeaderEpoch, at: Instant)] = [:]

    init(loop: ControlEnvironment) { self.loop = loop }

    /// - Parameter retry: called when a delay that this call begins has ended.
    mutating func delays(_ state: PartitionState, of partition: Partition, retry: @escaping () -> Void)
        -> Bool
    {
        guard loop.image.metadataVersion < .safeDefaults else { return false }
        let current: Partition.Leadership = partition.leadership
        guard state.leaderEpoch > current.epoch else { return false }
        if let known = deadlines[partition.key], known.after == current.epoch { return loop.now < known.at }
        let old: BrokerID = current.isLed ? loop.nodeID : current.followed
        // The controller removes a failed leader from the ISR before it records the fencing.
        guard state.leader != old, !TopicName.isInternal(partition.id.topic),
            let broker = loop.image.brokers[old],
            broker.isShuttingDown && !broker.isFenced || state.isr.contains(old)
                || !state.replicas.contains(old)
        else { return false }
        if current.isLed {
            partition.pauseWrites()
            loop.broker.quorum.lastHandoverAt = loop.now
        }
        deadlines[partition.key] = (current.epoch, loop.now.adding(milliseconds: Self.delayMs))
        loop.after(ms: Self.delayMs, retry)
        return true
    }
}
