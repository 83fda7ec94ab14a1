import HashTreeCollections
import Metadata
import Vocabulary

// Partitions that move to other brokers (KIP-455), and elections that an operator asks for (KIP-460).
extension Controller {
    /// Each partition's replicas become those that are named: new ones copy first, then the old ones go. Nil cancels that.
    func reassignPartitions(_ moves: [Reassignment], allowsFactorChange: Bool) -> MetadataDecision {
        var draft = Draft(image)
        var rules = RulesByTopic(configs, restartedUnclean: nil)
        let results = moves.map { move in
            do throws(MetadataError) {
                try draft.attempt { (draft) throws(MetadataError) in
                    try reassign(move, allowsFactorChange, &rules, in: &draft)
                }
                return PartitionAnswer(topic: move.topic, partition: move.partition)
            } catch {
                return PartitionAnswer(topic: move.topic, partition: move.partition, error: error)
            }
        }
        return MetadataDecision(records: draft.records, reply: .partitionsAnswered(results), isAtomic: false)
    }

    func reassign(
        _ move: Reassignment, _ allowsFactorChange: Bool, _ rules: inout RulesByTopic, in draft: inout Draft
    ) throws(MetadataError) {
        guard let topic = draft.image.topicIDs[move.topic] else {
            throw MetadataError(.unknownTopicOrPartition, "Unable to find a topic named \(TopicName.shown(move.topic)).")
        }
        let key = TopicIDPartition(topic: topic, partition: move.partition)
        guard let state = draft.image.partitions[key] else {
            throw MetadataError(.unknownTopicOrPartition, "Unable to find partition \(move.topic):\(move.partition).")
        }
        var next = state
        if let target = move.replicas {
            try checkReplicas(target, of: state)
            let current = state.replicas.count - state.adding.count
            if !allowsFactorChange, target.count != current {
                throw MetadataError(
                    .invalidReplicationFactor,
                    "The replication factor is changed from \(current) to \(target.count)")
            }
            next.move(to: target) { draft.image.brokers[$0]?.defaultDirectory ?? ReplicaDirectory.unassigned }
            // A minimum that somebody chose applies at once, as in Kafka.
            if rules[topic].inSyncMin == Redundancy.unsetInSyncMin { next.keepRequiredInSync(of: state, rules[topic]) }
        } else {
            guard state.isMoving else { throw MetadataError(.noReassignmentInProgress, "No partition reassignment is in progress.") }
            next.moveBack()
            // Unlike Kafka, this keeps the only complete replica even if the topic allows unclean elections.
            let isComplete = { (state: PartitionState) in !(state.isr + state.eligibleLeaders).isEmpty }
            guard !next.isr.isEmpty || rules[topic].allowsUnclean && isComplete(next) == isComplete(state) else {
                throw MetadataError(
                    .invalidReplicaAssignment,
                    "Unable to revert partition assignment for \(move.topic):\(move.partition) because it would require an unclean "
                        + "leader election.")
            }
            // A new replica with all committed records may lead, or be needed as a copy. It leaves as at the end of a move.
            let kept: [BrokerID] = state.adding.filter { state.isr.contains($0) || state.eligibleLeaders.contains($0) }
            if !kept.isEmpty, !next.isr.isEmpty {
                let original: [BrokerID] = next.replicas
                next = state
                next.moveBack(keeping: kept)
                next.move(to: original) { _ in ReplicaDirectory.unassigned }
            }
        }
        if let holder = image.reuploadHolder(of: key, removedBy: next.targetReplicas) {
            throw MetadataError(
                .policyViolation,
                "The bucket was reset, and broker \(holder) may have the only copy of the oldest records. Wait until it has uploaded them.")
        }
        if case let count = next.targetReplicas.count, count != state.targetReplicas.count,
            count < image.replicaTargets[topic] ?? 0
        {
            draft.stopGrowing(topic)
        }
        settle(key, state, to: next, rules[topic], in: &draft)
    }

    private func checkReplicas(_ brokers: [BrokerID], of state: PartitionState) throws(MetadataError) {
        let begin = "The manual partition assignment includes"
        if brokers.isEmpty { throw MetadataError(.invalidReplicaAssignment, "\(begin) an empty replica list.") }
        for broker in brokers.sorted() where image.brokers[broker] == nil {
            throw MetadataError(.invalidReplicaAssignment, "\(begin) broker \(broker), but no such broker is registered.")
        }
        if let broker = Self.repeated(brokers).min() {
            throw MetadataError(.invalidReplicaAssignment, "\(begin) the broker \(broker) more than once.")
        }
        for broker in brokers.sorted() where !state.replicas.contains(broker) { try checkCordon(broker) }
    }

    // MARK: - Elections

    /// - Parameter partitions: nil: all that need it.
    func electLeaders(_ partitions: [TopicPartition]?, unclean: Bool) -> MetadataDecision {
        var draft = Draft(image)
        var rules = RulesByTopic(configs, restartedUnclean: nil)
        var results: [PartitionAnswer] = []
        let asked = partitions ?? image.topicsByName.flatMap { topic in
            image.partitions.states(of: topic.id).enumerated().compactMap { index, state in
                state.needsElection(unclean: unclean) ? TopicPartition(topic: topic.name, partition: Int32(index)) : nil
            }
        }
        for name in asked {
            do throws(MetadataError) {
                try elect(name, unclean, &rules, in: &draft)
                results.append(PartitionAnswer(topic: name.topic, partition: name.partition))
            } catch {
                if partitions == nil, error.code == .electionNotNeeded { continue }
                results.append(PartitionAnswer(topic: name.topic, partition: name.partition, error: error))
            }
        }
        return MetadataDecision(records: draft.records, reply: .partitionsAnswered(results), isAtomic: false)
    }

    func elect(
        _ name: TopicPartition, _ unclean: Bool, _ rules: inout RulesByTopic, in draft: inout Draft
    ) throws(MetadataError) {
        guard let topic = draft.image.topicIDs[name.topic] else {
            throw MetadataError(.unknownTopicOrPartition, "No such topic as \(TopicName.shown(name.topic))")
        }
        let key = TopicIDPartition(topic: topic, partition: name.partition)
        guard let state = draft.image.partitions[key] else {
            throw MetadataError(.unknownTopicOrPartition, "No such partition as \(name.topic)-\(name.partition)")
        }
        guard state.needsElection(unclean: unclean) else {
            throw MetadataError(.electionNotNeeded, "Leader election not needed for topic partition.")
        }
        var electionRules = rules[topic]
        var next = state
        if unclean {
            (electionRules.allowsUnclean, electionRules.isForced) = (true, true)
            if case .elect(let winner) = election(of: key, state, electionRules) { electionRules.winner = winner }
            next = state.settled(isr: state.isr, electionRules)
            guard next.leader != .none else {
                throw MetadataError(.eligibleLeadersNotAvailable, "No eligible leaders are available for the partition.")
            }
            // The new leader may be all that a reassignment waited for, and then no ISR change follows to complete it.
            next = next.settled(isr: next.isr, rules[topic])
        } else {
            guard image.reuploadHolder(of: key, missingFrom: [state.replicas[0]]) == nil else {
                throw MetadataError(.preferredLeaderNotAvailable, "The bucket was reset, and the preferred leader lacks records that are not uploaded again yet.")
            }
            guard let led = state.ledByPreferred(electionRules) else {
                throw MetadataError(.preferredLeaderNotAvailable, "The preferred leader was not available.")
            }
            next = led
        }
        if let change = PartitionChange(from: state, to: next) { draft.add(.partitionChanged(key, change)) }
    }
}

extension PartitionState {
    /// It is to be on these brokers, in that order of preference. The old ones stay until the new ones are in sync.
    mutating func move(to target: [BrokerID], directory: (BrokerID) -> UUID128) {
        let places = Dictionary(zip(replicas, directories)) { first, _ in first }
        let leaving = replicas.filter { !target.contains($0) }.sorted()
        let coming = target.filter { !replicas.contains($0) }.sorted()
        replicas = target + leaving
        directories = replicas.map { places[$0] ?? directory($0) }
        isr = replicas.filter(isr.contains)
        // It may be moving already: what came for an earlier target is still new, and who was to go may be wanted again.
        removing = leaving
        adding = Set(adding + coming).sorted()
    }

    /// More replicas can raise the minimum ISR. This keeps the old one, or writes would fail until the copy is done.
    mutating func keepRequiredInSync(of old: PartitionState, _ rules: ElectionRules) {
        guard requiredInSync(rules.inSyncMin) > old.requiredInSync(rules.inSyncMin) else { return }
        inSyncLimit = Int32(old.replicas.count - old.adding.count)
    }

    /// As it was before.
    mutating func moveBack(keeping kept: [BrokerID] = []) {
        let new = adding
        keep { !new.contains($0) || kept.contains($0) }
        (adding, removing) = (kept, [])
    }

    /// Once the new replicas are in sync, the old ones go, unless the committed records would then have too few copies.
    /// - Parameter former: the ISR until now.
    mutating func finishMove(inSyncMin: Int, former: [BrokerID]) {
        guard hasCopiedMove, case let staying = targetReplicas, isr.contains(where: staying.contains) else { return }
        // Lowering the replication factor must not delete in-sync replicas in favour of lagging ones.
        if adding.count < removing.count, !staying.allSatisfy(isr.contains) { return }
        // An eligible replica has all committed records too, even while it is down.
        let complete: [BrokerID] = isr + eligibleLeaders
        let isShort: Bool = staying.count(where: complete.contains) < Redundancy.requiredInSync(inSyncMin, of: staying.count)
        if isShort, (complete + former).contains(where: removing.contains) { return }
        keep(staying.contains)
        (adding, removing) = ([], [])
    }

    private mutating func keep(_ stays: (BrokerID) -> Bool) {
        let rest = zip(replicas, directories).filter { stays($0.0) }
        replicas = rest.map(\.0)
        directories = rest.map(\.1)
        isr = isr.filter(stays)
        eligibleLeaders = eligibleLeaders.filter(stays)
    }

    /// - Returns: nil when the first replica cannot lead now.
    func ledByPreferred(_ rules: ElectionRules) -> PartitionState? {
        guard let first = replicas.first, isr.contains(first), rules.isWell(first, directories[0]) else { return nil }
        return handingOver(to: first, rules)
    }
}
