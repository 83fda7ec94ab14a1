import Loops
import Metadata
import Partitions
import Vocabulary

/// Who leads and who follows: told to the partitions here, and to the loops that copy; and what their leaders want of the controller.
extension ControlLoop {
    /// Gives a partition the part that the controller committed.
    func assign(_ state: PartitionState, to partition: Partition) {
        let before = partition.place
        let ledBefore = partition.epochLed
        guard let loops = partition.become(state, on: broker.config.nodeID) else {
            return busyPartitions.deferState(state, of: partition)
        }
        wake(loops, for: partition)
        let after = partition.place
        if before?.leader != after?.leader || before?.leaderEpoch != after?.leaderEpoch { noteFollowing(partition) }
        if TopicName.isInternal(partition.id.topic), partition.epochLed != ledBefore { haveCoordinatorsMoved = true }
    }

    func apply(_ config: TopicConfig, to partition: Partition) {
        let (loops, isComplete) = partition.configure(config)
        wake(loops, for: partition)
        guard isComplete else { return busyPartitions.deferConfig(of: partition) }
        // What write caching let pass is made durable now, not with the next append.
        if !config.writeCaching { scheduleSync(of: partition) }
    }

    /// Repeats the changes that met a write in progress.
    func retryBusyPartitions() {
        for changes in busyPartitions.takeChanges() where changes.partition.offlineReason == nil {
            let partition = changes.partition
            if changes.needsConfig, let topic = running[partition.topicID] { apply(topic.config, to: partition) }
            if let state = changes.state { assign(state, to: partition) }
        }
        for order in busyPartitions.takeUnblockedOrders() { orders.add(order) }
    }

    /// Reports a corrupt replica as lost if another one is in sync. The reconciler re-creates it once that one leads.
    ///
    /// The scrubber cannot repair compacted logs, whose batches differ between replicas.
    func replaceCorruptLeader(_ partition: Partition) {
        let key = partition.key
        guard partition.isLed, moves.current?.partition !== partition, let state = image.partition(key.topic, key.partition),
            state.leader == broker.config.nodeID, state.isr.count > 1
        else { return }
        wake(partition.takeOffline("its log is corrupt", .notLeaderOrFollower).wake, for: partition)
        if !partition.detachLog() { busyPartitions.deferRemoval(of: partition) }
        if let index = directories.index(of: partition.disk) { directories[index].partitionCount -= 1 }
        damaged.insert(key)
        logReporter.noteLoss(of: key, highWatermark: partition.highWatermark, isTotal: true)
        // Reported again if the broker has to re-register first.
        unsound.append(UnsoundReplica(key: key, directory: nil))
        let lost = DirectoryAssignment(partition: key, directory: ReplicaDirectory.lost)
        insist(.setDirectories(broker.config.nodeID, epoch: brokerEpoch, [lost])) { [unowned self] in unsound.removeAll { $0.key == key } }
    }

    func noteFollowing(_ partition: Partition) {
        followings[partition.followingLoop(of: broker.config.dataLoops), default: []].append(partition)
    }

    func tellFollowings() {
        // That loop may have seen the topology before the partitions got their parts. One that has not begun looks at all of them.
        if haveCoordinatorsMoved, broker.earlyCopies.hasBegun(.coordinators) { emit(.post(.data(.coordinatorsMoved, to: .coordinators))) }
        haveCoordinatorsMoved = false
        if followings.isEmpty { return }
        for (loop, partitions) in followings.sorted(by: { $0.key.index < $1.key.index }) {
            if !broker.earlyCopies.keep(partitions, for: loop) { emit(.post(.data(.follow(partitions), to: loop))) }
        }
        followings = [:]
    }

    /// Asks for all that came in a turn at once (KIP-497).
    func proposeISRs() {
        if isrProposals.isEmpty { return }
        let proposals = isrProposals
        isrProposals = []
        alterPartitions(proposals) { [unowned self] results, wasRetried in
            var unsettled: [PartitionProposal] = []
            for (proposal, result) in zip(proposals, results) {
                if wasRetried, result.error == .ineligibleReplica { unsettled.append(proposal) } else { handleISRResponse(result, to: proposal) }
            }
            withdraw(unsettled)
        }
    }

    /// An earlier attempt can still arrive on an old connection, and be granted once the follower is eligible. Proposing the ISR
    /// without the new members bumps the partition epoch, which rules that out. Until then they hold back the high watermark.
    @_optimize(none)
    private func withdraw(_ proposals: [PartitionProposal]) {
        if proposals.isEmpty { return }
        let withdrawals = proposals.map { proposal in
            let current = image.partition(proposal.partition.topic, proposal.partition.partition)?.isr ?? []
            var withdrawal = proposal
            withdrawal.isr = proposal.isr.filter { current.contains($0.broker) }.map { ($0.broker, -1) }
            return withdrawal
        }
        alterPartitions(withdrawals) { [unowned self] results, _ in
            for (proposal, result) in zip(proposals, results) { handleISRResponse(result, to: proposal) }
        }
    }

    /// - Parameter finish: gets one result per proposal, in order.
    private func alterPartitions(
        _ proposals: [PartitionProposal], isRetry: Bool = false, finish: @escaping ([PartitionResult], _ wasRetried: Bool) -> Void
    ) {
        let epoch = brokerEpoch
        submit(.alterPartitions(broker.config.nodeID, epoch: epoch, proposals)) { [unowned self] outcome in
            switch outcome {
            case .done(.partitionsAltered(let results)): finish(results, isRetry)
            // It may have been granted, and nobody could say so: until that is known those who were to join are waited for.
            case .refused(let error) where error.code == QuorumNews.noLeader.code && epoch == brokerEpoch && !isStopped:
                alterPartitions(proposals, isRetry: true, finish: finish)
            default: break  // This broker has registered anew since, or is done for: its partitions get another part.
            }
        }
    }

    func handleISRResponse(_ result: PartitionResult, to proposal: PartitionProposal) {
        guard let partition = upkeep.partition(proposal.partition) else { return }
        if let move = moves.current, move.partition === partition, move.released != nil {
            return moves.isrResponses.append((result, proposal))
        }
        switch (result.error, result.state) {
        case (.none, let state?):
            assign(state, to: partition)
            wake(partition.proposalGranted(proposal, state), for: partition)
        // What has changed since is on its way here, and may be the grant of an earlier proposal.
        case (.invalidUpdateVersion, _), (.fencedLeaderEpoch, _): break
        default: wake(partition.proposalRefused(proposal, at: now.instant), for: partition)
        }
    }
}
