import HashTreeCollections
import Metadata
import Vocabulary

// What brokers say of their replicas: who is in sync, and where they lie.
extension Controller {
    /// A leader's proposals of who is in sync; each is granted or refused by itself (KIP-497).
    func alterPartitions(
        _ id: BrokerID, _ epoch: Int64, _ proposals: [PartitionProposal]
    ) throws(MetadataError) -> MetadataDecision {
        _ = try registered(id, epoch)
        var draft = Draft(image)
        var rules = RulesByTopic(configs, restartedUnclean: nil)
        let results = proposals.map { proposal in
            let key = proposal.partition
            guard draft.image.topics[key.topic] != nil else {
                return PartitionResult(partition: key, error: .unknownTopicId)
            }
            guard let state = draft.image.partitions[key] else {
                return PartitionResult(partition: key, error: .unknownTopicOrPartition)
            }
            if let error = refusal(of: proposal, by: id, state) {
                return PartitionResult(partition: key, error: error)
            }
            if proposal.completesHandover {
                draft.add(.partitionChanged(key, PartitionChange(from: state, to: state.completingHandover(rules[key.topic]))!))
                return PartitionResult(partition: key, state: draft.image.partitions[key])
            }
            if admitsExcludedReplica(proposal, state, inSyncMin: rules[key.topic].inSyncMin) {
                return PartitionResult(partition: key, error: .ineligibleReplica)
            }
            var next = state
            next.recovery = proposal.recovery
            next = next.settled(isr: proposal.isr.map(\.broker), rules[key.topic])
            // Even an unchanged ISR gets a new partition epoch: that is how a leader withdraws a proposal still in transit.
            let change = PartitionChange(from: state, to: next) ?? PartitionChange(partitionEpoch: state.partitionEpoch + 1)
            draft.add(.partitionChanged(key, change))
            return PartitionResult(partition: key, state: draft.image.partitions[key])
        }
        return MetadataDecision(records: draft.records, reply: .partitionsAltered(results), isAtomic: false)
    }

    /// A demoted replica may rejoin only an ISR that is too small without it.
    private func admitsExcludedReplica(_ proposal: PartitionProposal, _ state: PartitionState, inSyncMin: Int) -> Bool {
        proposal.isr.contains { !state.isr.contains($0.broker) && image.mustLeaveISR($0.broker, of: state) }
            && state.isr.count { !image.mustLeaveISR($0, of: state) } >= state.earlyRemovalFloor(inSyncMin)
    }

    /// Why a proposal cannot be granted; nil when it can.
    private func refusal(of proposal: PartitionProposal, by id: BrokerID, _ state: PartitionState)
        -> ErrorCode?
    {
        // It knows more than this controller, which then is one no longer.
        if proposal.leaderEpoch > state.leaderEpoch { return .notController }
        if proposal.partitionEpoch > state.partitionEpoch { return .notController }
        if proposal.leaderEpoch < state.leaderEpoch { return .fencedLeaderEpoch }
        if state.leader != id { return .invalidRequest }
        if proposal.partitionEpoch < state.partitionEpoch { return .invalidUpdateVersion }
        if proposal.completesHandover { return state.nextLeader == .none ? .invalidRequest : nil }
        let isr = proposal.isr.map(\.broker)
        if !Self.repeated(isr).isEmpty { return .invalidRequest }
        if !Set(isr).isSubset(of: state.replicas) { return .invalidRequest }
        if !isr.contains(id) { return .invalidRequest }
        if proposal.recovery == .recovering {
            if isr.count > 1 { return .invalidRequest }
            if state.recovery == .recovered { return .invalidRequest }
        }
        // A leader that shuts down may still remove a follower that holds up its handover.
        for member in proposal.isr where member.broker != id || state.nextLeader == .none {
            if !canBeInSync(member.broker, epoch: member.epoch) { return .ineligibleReplica }
            // Its leader has heard nothing since its disk failed.
            if let directory = state.directory(on: member.broker), !state.isr.contains(member.broker), !image.brokers[member.broker]!.holdsReplicas(in: directory) {
                return .ineligibleReplica
            }
            // It has left for want of room, and would fall behind again with the next record.
            let isFull = state.directory(on: member.broker).map { image.brokers[member.broker]!.fullDirectories.contains($0) } ?? false
            if isFull, !state.isr.contains(member.broker) { return .ineligibleReplica }
        }
        return nil
    }

    /// Active, and the same process that the leader saw catching up (KIP-903).
    private func canBeInSync(_ id: BrokerID, epoch: Int64) -> Bool {
        guard let broker = image.brokers[id], broker.isActive else { return false }
        return epoch == -1 || epoch == broker.epoch
    }

    /// The directory is not the broker's any more: what it held is lost, and the replica begins with nothing.
    private func isWiped(_ directory: UUID128, of broker: BrokerRegistration) -> Bool {
        let isPlace = ![ReplicaDirectory.unassigned, ReplicaDirectory.migrating].contains(directory)
        return isPlace && !broker.directories.isEmpty && !broker.directories.contains(directory)
    }

    /// Where a broker put its replicas (KIP-858).
    func setDirectories(
        _ id: BrokerID, _ epoch: Int64, _ assignments: [DirectoryAssignment]
    ) throws(MetadataError) -> MetadataDecision {
        let broker = try registered(id, epoch)
        var draft = Draft(image)
        var rules = RulesByTopic(configs, restartedUnclean: nil)
        let results = assignments.map { assignment in
            let key = assignment.partition
            guard draft.image.topics[key.topic] != nil else {
                return DirectoryResult(partition: key, error: .unknownTopicId)
            }
            guard let state = draft.image.partitions[key] else {
                return DirectoryResult(partition: key, error: .unknownTopicOrPartition)
            }
            guard let place = state.replicas.firstIndex(of: id) else {
                return DirectoryResult(partition: key, error: .notLeaderOrFollower)
            }
            var next = state
            next.directories[place] = assignment.directory
            var isr = state.isr
            if !broker.holdsReplicas(in: assignment.directory) || isWiped(state.directories[place], of: broker) {
                isr.removeAll { $0 == id }
            }
            let beginsAnew = isWiped(state.directories[place], of: broker) && !state.hasSoleCopy(on: id)
            if beginsAnew {
                // Until somebody leads it must not be taken for one of those that have something. One that was only in doubt has much.
                if broker.has(assignment.directory), state.directories[place] != ReplicaDirectory.lost { next.directories[place] = ReplicaDirectory.emptied }
                next.isr = isr
                next.eligibleLeaders.removeAll { $0 == id }
                if next.lastKnownLeader == id { next.lastKnownLeader = .none }
            }
            next = next.settled(isr: isr, rules[key.topic])
            // Settling may have completed a reassignment, which changes the replicas.
            if beginsAnew, next.leader != .none, let place = next.replicas.firstIndex(of: id) { next.directories[place] = assignment.directory }
            if let change = PartitionChange(from: state, to: next) {
                draft.add(.partitionChanged(key, change))
            }
            return DirectoryResult(partition: key)
        }
        return MetadataDecision(records: draft.records, reply: .directoriesSet(results), isAtomic: false)
    }
}
