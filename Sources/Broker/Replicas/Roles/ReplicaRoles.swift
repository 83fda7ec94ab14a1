import BrokerRuntime
package import Metadata
package import Partitions
package import Vocabulary

/// Applies the committed state and configuration to local replicas. A change that meets a write in progress is
/// retried, because the write may hang and this loop must not.
package final class ReplicaRoles: LoopService {
    private let loop: ControlEnvironment
    private let topics: HostedTopics
    private let leaderChanges: LeaderChanges
    private let syncer: PartitionSyncer
    private let demoted: DemotedLogs
    private var restoring: [Partition] = []
    private var busy: BusyPartitions = BusyPartitions()
    private var handovers: Handovers
    private var unrecorded: UnrecordedHandovers

    package init(
        loop: ControlEnvironment, topics: HostedTopics, leaderChanges: LeaderChanges, syncer: PartitionSyncer,
        disks: DiskMonitor
    ) {
        demoted = DemotedLogs(loop: loop, disks: disks)
        handovers = Handovers(loop: loop)
        unrecorded = UnrecordedHandovers(loop: loop)
        self.loop = loop
        self.topics = topics
        self.leaderChanges = leaderChanges
        self.syncer = syncer
    }

    package var nextWake: Instant? { Instant.earliest(busy.nextRetry(after: loop.now), handovers.nextWake) }

    /// If so, the partition is reconciled again later.
    func delays(_ state: PartitionState, of partition: Partition) -> Bool {
        unrecorded.delays(state, of: partition) { [topics] in
            topics.markChanged(partition.topicID, partition: partition.id.partition)
        }
    }

    func takeHandoverProposals() -> [PartitionProposal] { handovers.takeProposals() }

    /// - Parameter isNew: the replica does not fetch until `startFetching`.
    package func assign(_ state: PartitionState, to partition: Partition, isNew: Bool = false) {
        loop.remoteTier?.updateRemoteLog(of: partition)
        if delays(state, of: partition) { return }
        let before = partition.leadership
        let truncation = demoted.pendingOffset(of: partition, state)
        guard let loops = partition.become(state, on: loop.nodeID, mayLead: truncation == nil) else {
            let wasLed = partition.isLed
            loop.wake(partition.resignIfDeposed(by: state), for: partition)
            if wasLed, !partition.isLed, TopicName.isInternal(partition.id.topic) {
                leaderChanges.coordinatorMoved()
            }
            return busy.deferState(state, of: partition)
        }
        loop.wake(loops, for: partition)
        handovers.note(state, of: partition)
        if let truncation {
            demoted.truncate(partition, to: truncation, in: state.leaderEpoch) { [unowned self] in
                if let state = loop.image.partitions[partition.key] { assign(state, to: partition) }
            }
        }
        if loop.image.remote.hasLogs, partition.tier.isRestoring { restoring.append(partition) }
        let after = partition.leadership
        if after.isLed { loop.excludeDemoted(from: partition, state) }
        if before == after { return }
        if !isNew, before.followed != .none || after.followed != .none {
            leaderChanges.followedLeaderChanged(of: partition)
        }
        let (ledBefore, led) = (before.epochLed, after.epochLed)
        if led != ledBefore, TopicName.isInternal(partition.id.topic) { leaderChanges.coordinatorMoved() }
        // A replica that was catching up has not fsynced, and its high watermark cannot advance until it has.
        // With write caching, an election after a power loss needs this log to recognize a deposed leader's tail.
        if led != nil, ledBefore == nil, !partition.isDurable { syncer.sync(partition) }
    }

    /// The elected replicas that must be restored from the bucket, since the last call.
    package func takeRestoring() -> [Partition] { exchange(&restoring, with: []) }

    func startFetching(_ partition: Partition) {
        // A log move or a re-created log may have replaced it meanwhile.
        guard partition.leadership.followed != .none, loop.schedule.partition(partition.key) === partition
        else { return }
        leaderChanges.followedLeaderChanged(of: partition)
    }

    func apply(_ config: TopicConfig, to partition: Partition) {
        let (loops, isComplete) = partition.configure(config)
        loop.wake(loops, for: partition)
        guard isComplete else { return busy.deferConfig(of: partition) }
        // Write caching may just have ended, and the next append may be far away.
        if !config.writeCaching { syncer.sync(partition) }
    }

    package func advance() {
        if busy.isEmpty { return }
        for change in busy.takeChanges() where change.partition.offlineReason == nil {
            if change.needsConfig, let topic = topics[change.partition.topicID] {
                apply(topic.config, to: change.partition)
            }
            if let state = change.state { assign(state, to: change.partition) }
        }
    }
}
