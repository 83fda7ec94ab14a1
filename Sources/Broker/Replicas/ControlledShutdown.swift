import BrokerRuntime
import HashTreeCollections
import Metadata
import Partitions
import Vocabulary

/// Moves leadership to other brokers while this one still responds, so that clients do not wait.
///
/// The controller may not respond in time. The broker then stops the writes itself and lets its followers catch up, so
/// that the later election loses nothing.
final class ControlledShutdown {
    /// For a follower to appear in the metadata, for its first progress, and for each later one.
    private static let followerWaitMs: Int64 = 2000
    private static let stallMs: Int64 = 5000
    private static let checkMs: Int64 = 10

    private unowned let loop: ControlEnvironment
    private unowned let roles: ReplicaRoles

    init(loop: ControlEnvironment, roles: ReplicaRoles) { (self.loop, self.roles) = (loop, roles) }

    func begin(_ controller: ControllerClient, waitMs: Int64) {
        loop.broker.quorum.beginStopping()
        awaitFirstFetches(until: loop.now.adding(milliseconds: QuorumShared.firstFetchWaitMs)) { [self] in
            report(to: controller, waitMs: waitMs)
        }
    }

    /// A follower that has not fetched from this leader would skip the handover, and lead without its records. That is
    /// so for a moment after a partition is created or its leader is elected.
    private func awaitFirstFetches(until deadline: Instant, then action: @escaping () -> Void) {
        guard loop.phase == .serving, loop.now < deadline,
            loop.image.partitions.contains(where: awaitsFirstFetch)
        else { return action() }
        loop.after(ms: Self.checkMs) { [self] in awaitFirstFetches(until: deadline, then: action) }
    }

    private func awaitsFirstFetch(_ key: TopicIDPartition, _ state: PartitionState) -> Bool {
        guard state.leader == loop.nodeID, state.isr.count > 1 else { return false }
        guard let partition = loop.schedule.partition(key) else { return true }
        return !TopicName.isInternal(partition.id.topic) && partition.awaitsFirstFetch(in: state.leaderEpoch)
    }

    private func report(to controller: ControllerClient, waitMs: Int64) {
        let own: BrokerID = loop.nodeID
        // A follower and the target of a move report too, or they could be elected while they exit.
        guard loop.phase == .serving,
            loop.image.partitions.contains(where: {
                $1.isr.count > 1 && $1.isr.contains(own) || $1.adding.contains(own)
            })
        else { return awaitHandovers() }
        controller.submitWithRetry(
            .startBrokerShutdown(own, epoch: loop.brokerEpoch), completion: awaitHandovers)
        loop.after(ms: waitMs) { [self] in awaitHandovers() }
    }

    private func awaitHandovers() {
        if loop.broker.quorum.hasSuccessors { return }
        loop.broker.quorum.successorsElected()
        roles.whenSettled { [self] in
            awaitFollowers(
                until: loop.now.adding(milliseconds: Self.followerWaitMs),
                atLatest: loop.now.adding(milliseconds: QuorumShared.handoverMaxMs), lastLag: 0)
        }
    }

    private func awaitFollowers(until deadline: Instant, atLatest end: Instant, lastLag: Int64) {
        let running: [BrokerID] = loop.image.brokersByID.filter { !$0.isFenced && !$0.isShuttingDown }.map(
            \.id)
        var (lag, risksRecords): (Int64, Bool) = (0, false)
        // Internal topics are written with acks=all.
        for partition in loop.schedule.partitions() where !TopicName.isInternal(partition.id.topic) {
            lag += partition.stopWrites(running: running)
            // In a rolling restart, a follower can be running before this broker's metadata says so.
            risksRecords = risksRecords || partition.risksAcknowledgedRecords
        }
        let waitMs: Int64? =
            lastLag == 0 && lag > 0 ? Self.followerWaitMs : lag > 0 && lag < lastLag ? Self.stallMs : nil
        let next: Instant = waitMs.map { min(end, loop.now.adding(milliseconds: $0)) } ?? deadline
        if lag == 0 && !risksRecords || loop.now >= next { return loop.broker.quorum.handedOver() }
        loop.after(ms: Self.checkMs) { [self, lag] in awaitFollowers(until: next, atLatest: end, lastLag: lag)
        }
    }
}
