import BrokerRuntime
import HashTreeCollections
import Metadata
import Partitions
import Vocabulary

/// Has the controller begin a `Handover` of every partition that this broker leads, and waits for their end.
///
/// Where it still leads, as when the controller does not respond, a follower is elected after its exit. So it also
/// ends the writes there, and waits for those followers. It waits while anything advances, up to `handoverMaxMs`.
final class ControlledShutdown {
    /// A stalled handover needs another moment to get a new next leader.
    private static let stallMs: Int64 = 2 * Handover.stallMs
    private static let checkMs: Int64 = 10

    private unowned let loop: ControlEnvironment
    private var end: Instant?
    private var last: (remaining: Int64, at: Instant)?

    init(loop: ControlEnvironment) { self.loop = loop }

    func begin(_ controller: ControllerClient, waitMs: Int64) {
        loop.broker.quorum.beginStopping()
        let own: BrokerID = loop.nodeID
        // A follower and the target of a move report too, or they could be elected while they exit.
        guard loop.phase == .serving,
            loop.image.partitions.contains(where: {
                $1.isr.count > 1 && $1.isr.contains(own) || $1.adding.contains(own)
            })
        else { return beginWait() }
        controller.submitWithRetry(.startBrokerShutdown(own, epoch: loop.brokerEpoch), completion: beginWait)
        loop.after(ms: waitMs) { [self] in beginWait() }
    }

    private func beginWait() {
        guard end == nil else { return }
        end = loop.now.adding(milliseconds: QuorumShared.handoverMaxMs)
        check()
    }

    private func check() {
        let remaining: Int64 = stopWrites()
        if remaining != last?.remaining { last = (remaining, loop.now) }
        guard remaining > 0, let end, let last,
            loop.now < min(end, last.at.adding(milliseconds: Self.stallMs))
        else { return loop.broker.quorum.handedOver() }
        loop.after(ms: Self.checkMs) { [self] in check() }
    }

    /// - Returns: a measure of what is left: the records that followers lack, and the partitions that are not safe yet.
    private func stopWrites() -> Int64 {
        let running: [BrokerID] = loop.image.brokersByID.filter(\.isActive).map(\.id)
        return loop.schedule.partitions().reduce(0) { sum, partition in
            let state: PartitionState? = loop.image.partitions[partition.key]
            let isLeaving: Bool =
                partition.leadership.isLed
                && (state?.leader != loop.nodeID || state?.nextLeader != BrokerID.none)
            // Internal topics are written with acks=all.
            let isInternal: Bool = TopicName.isInternal(partition.id.topic)
            return sum + (isLeaving ? 1 : 0) + (isInternal ? 0 : partition.stopWrites(running: running))
        }
    }
}
