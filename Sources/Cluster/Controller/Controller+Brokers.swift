import HashTreeCollections
import Metadata
import Vocabulary

// Brokers that come, go, and lose directories. Who is alive is known outside, by sessions: here it arrives as commands.
extension Controller {
    /// A broker's start. It gets an epoch of its own; what an older one of the same broker still asks is stale.
    ///
    /// The one who asks has made sure that no other process lives under this id. A command that arrives twice changes
    /// nothing the second time. A process that registers again with a greater epoch, after its session was lost, did not
    /// restart: its logs hold what they held, however it stopped before it was started.
    func registerBroker(_ new: NewBroker) throws(MetadataError) -> MetadataDecision {
        if let clusterID = image.clusterID, clusterID != new.clusterID {
            throw MetadataError(
                .inconsistentClusterId,
                "Expected cluster ID \(clusterID), but got cluster ID \(new.clusterID).")
        }
        if image.clusterID == nil {
            throw MetadataError(.inconsistentClusterId, "The cluster is not formatted yet.")
        }
        if new.id.value < 0 {
            throw MetadataError(.invalidRegistration, "Broker id \(new.id) is negative. Set node.id to 0 or higher.")
        }
        if image.nodes.enrollment.wasRemoved(new.id) {
            throw MetadataError(
                .invalidRegistration, "Node \(new.id) was removed from the cluster. To bring it back, run 'needletail cluster join --replace'.")
        }
        try checkDirectories(of: new)
        try checkFeatures(of: new)
        try NodeRetirement(image: image).checkReturn(of: new)
        let first: [MetadataRecord] =
            image.node(new.id).map { NodeRetirement(image: image).noteDirectories(of: $0, except: new.directories) }
            ?? image.tokensEndedByNextNode
        // On the same disks, another value in the file is the operator's edit.
        if let old = image.node(new.id), !old.directories.isEmpty, !old.directories.contains(where: new.directories.contains) {
            try checkValuesOutlast(new.id, successor: NodeSettings(new.features))
        }
        if new.isControllerOnly {
            let decision = try registerController(new)
            return MetadataDecision(records: first + decision.records, reply: decision.reply)
        }
        let old = image.brokers[new.id]
        let isSameProcess = old?.incarnation == new.incarnation
        let isRetry = isSameProcess && (new.epoch == nil || new.epoch == old?.epoch)
        let epoch = isRetry ? old?.epoch ?? 0 : try nextEpoch(of: new)
        let registration = BrokerRegistration(
            id: new.id, epoch: epoch, incarnation: new.incarnation,
            endpoints: new.endpoints, rack: new.rack, directories: new.directories.sorted(),
            features: new.features.sorted { $0.name < $1.name },
            isFenced: isRetry ? old?.isFenced ?? true : new.startsFenced,
            isShuttingDown: isSameProcess && old?.isShuttingDown == true)
        var draft = Draft(image)
        if image.controllers[new.id] != nil { draft.add(.controllerUnregistered(new.id)) }
        var known = registration
        if isSameProcess, let old { (known.fullDirectories, known.strainedDirectories) = (old.fullDirectories, old.strainedDirectories) }
        if known != old {
            draft.conclude(with: .brokerRegistered(registration))
            // A registration says nothing of that, and its disks are as they were.
            if !(known.fullDirectories.isEmpty && known.strainedDirectories.isEmpty) {
                draft.conclude(
                    with: .brokerDirectoriesStrained(new.id, epoch: epoch, full: known.fullDirectories, strained: known.strainedDirectories))
            }
        }
        if !isRetry {
            let isUnclean = !isSameProcess && !new.stoppedCleanly
            settlePartitions(on: new.id, in: &draft, restartedUnclean: isUnclean) { state in
                // A sole replica may have lost records while it was stopped. Only a new leader epoch lets readers
                // tell the new records from those that had the same offsets (KIP-320).
                isUnclean || new.startsFenced || !holds(registration, state) || !isSameProcess && state.hasSoleCopy(on: new.id)
            }
        }
        return MetadataDecision(
            records: first + draft.records, reply: .brokerRegistered(epoch: registration.epoch), isAtomic: false)
    }

    func fenceBroker(_ id: BrokerID, _ epoch: Int64) throws(MetadataError) -> MetadataDecision {
        if let controller = image.controllers[id], controller.epoch == epoch {
            return MetadataDecision(records: controller.isFenced ? [] : [.fencing(controller: controller)], reply: .done)
        }
        let old = try registered(id, epoch)
        var draft = Draft(image)
        fence(old, in: &draft)
        return MetadataDecision(records: draft.records, reply: .done, isAtomic: false)
    }

    func unfenceBroker(_ id: BrokerID, _ epoch: Int64) throws(MetadataError) -> MetadataDecision {
        let old = try registered(id, epoch)
        var draft = Draft(image)
        if old.isFenced { draft.add(.brokerUnfenced(id, epoch: epoch)) }
        settlePartitions(on: id, in: &draft) { _ in false }
        return MetadataDecision(records: draft.records, reply: .done, isAtomic: false)
    }

    /// Moves leadership to others where there are any; what only this broker can lead it leads until it is fenced.
    func startBrokerShutdown(_ id: BrokerID, _ epoch: Int64) throws(MetadataError) -> MetadataDecision {
        let old = try registered(id, epoch)
        var draft = Draft(image)
        if !old.isShuttingDown {
            draft.add(.brokerShutdownStarted(id, epoch: epoch))
            settlePartitions(of: image.partitions.topicIDs, in: &draft, isLast: true) { state in
                state.isr.contains(id)
            } isr: { state, rules in
                let rest = state.isr.filter { $0 != id }
                let handsOver: Bool = state.leader == id && rules.handsOver
                return !handsOver && rest.contains { rules.isLive($0, state.directory(on: $0) ?? .zero) } ? rest : state.isr
            }
        }
        return MetadataDecision(records: draft.records, reply: .done, isAtomic: false)
    }

    func unregisterBroker(_ id: BrokerID, at now: Timestamp) throws(MetadataError) -> MetadataDecision {
        try checkValuesOutlast(id)
        var leftovers = image.node(id).map { NodeRetirement(image: image).retire($0, at: now) } ?? []
        if image.nodes.enrollment.nodes[id] != nil {
            leftovers.append(.nodes(.enrollment(.node(id, nil))))
            // It has joined, but never started.
            if image.node(id) == nil { return MetadataDecision(records: leftovers, reply: .done) }
        }
        if image.controllers[id] != nil { return MetadataDecision(records: leftovers + [.controllerUnregistered(id)], reply: .done) }
        guard let old = image.brokers[id] else {
            throw MetadataError(.brokerIdNotRegistered, "Broker ID \(id) is not currently registered")
        }
        var draft = Draft(image)
        fence(old, in: &draft)
        for record in leftovers { draft.add(record) }
        draft.conclude(with: .brokerUnregistered(id, epoch: old.epoch))
        return MetadataDecision(records: draft.records, reply: .done, isAtomic: false)
    }

    /// A failed directory stays failed until the broker registers again.
    func failDirectories(
        _ id: BrokerID, _ epoch: Int64, _ failed: [UUID128]
    ) throws(MetadataError) -> MetadataDecision {
        let old = try registered(id, epoch)
        let left = old.directories.filter { !failed.contains($0) }
        var draft = Draft(image)
        if left != old.directories {
            // An empty list would stand for a broker that tells nothing of its directories.
            let directories = left.isEmpty ? [ReplicaDirectory.lost] : left
            for record in NodeRetirement(image: image).noteDirectories(of: old, except: left) { draft.add(record) }
            draft.add(.brokerDirectoriesChanged(id, epoch: epoch, directories: directories))
            settlePartitions(on: id, in: &draft) { state in
                state.directory(on: id).map(failed.contains) == true
            }
        }
        return MetadataDecision(records: draft.records, reply: .done, isAtomic: false)
    }

    /// Others take over what a strained directory leads. A full one leaves the ISR too: nothing could be committed while it is waited for.
    func strainDirectories(
        _ id: BrokerID, _ epoch: Int64, full: [UUID128], strained: [UUID128]
    ) throws(MetadataError) -> MetadataDecision {
        let old = try registered(id, epoch)
        var draft = Draft(image)
        if old.fullDirectories == full, old.strainedDirectories == strained { return MetadataDecision(reply: .done) }
        draft.add(.brokerDirectoriesStrained(id, epoch: epoch, full: full, strained: strained))
        let image = draft.image
        let touched = image.partitions { _, state in
            state.isr.count > 1 && state.isr.contains(id) && (full + strained).contains(state.directory(on: id) ?? .zero)
        }
        var rules = RulesByTopic(effective(image), restartedUnclean: nil)
        for (key, state) in touched {
            let topicRules = rules[key.topic]
            let rest = state.isr.filter { $0 != id }
            // Only its upload can free the disk.
            if state.leader == id, image.reuploadHolder(of: key, missingFrom: rest) == id { continue }
            let place = { (broker: BrokerID) in state.directory(on: broker) ?? .zero }
            // When all disks slow down, one of them is the first to be reported.
            let isSlow = !full.contains(place(id)) && slowDirectories.contains(place(id))
            guard let next = rest.first(where: { topicRules.isWell($0, place($0)) && !(isSlow && slowDirectories.contains(place($0))) })
            else { continue }
            if full.contains(place(id)), rest.count >= state.requiredInSync(topicRules.inSyncMin) {
                settle(key, state, isr: rest, topicRules, in: &draft)
            } else if state.leader == id, let change = PartitionChange(from: state, to: state.handingOver(to: next, topicRules)) {
                draft.add(.partitionChanged(key, change))
            }
        }
        return MetadataDecision(records: draft.records, reply: .done, isAtomic: false)
    }

    // MARK: Helpers

    /// - Throws: when the request comes from before the broker's last registration.
    func registered(_ id: BrokerID, _ epoch: Int64) throws(MetadataError) -> BrokerRegistration {
        guard let broker = image.brokers[id] else {
            throw MetadataError(.staleBrokerEpoch, "No broker registration found for broker id \(id)")
        }
        guard broker.epoch == epoch else {
            throw MetadataError(
                .staleBrokerEpoch, "Expected broker epoch \(broker.epoch), but got broker epoch \(epoch)")
        }
        return broker
    }

    /// - Throws: when the epoch given is not above all that were there; requests of an older life would pass for new.
    func nextEpoch(of new: NewBroker) throws(MetadataError) -> Int64 {
        guard let epoch = new.epoch else { return image.nextBrokerEpoch }
        if epoch < image.nextBrokerEpoch {
            throw MetadataError(
                .staleBrokerEpoch,
                "Broker \(new.id) cannot register with broker epoch \(epoch): "
                    + "the next broker epoch is \(image.nextBrokerEpoch) or above.")
        }
        if epoch == .max {
            throw MetadataError(
                .invalidRegistration, "Broker epoch \(epoch) is too large: the next epoch would overflow.")
        }
        return epoch
    }

    private func fence(_ broker: BrokerRegistration, in draft: inout Draft) {
        if !broker.isFenced { draft.conclude(with: .brokerFenced(broker.id, epoch: broker.epoch)) }
        settlePartitions(on: broker.id, in: &draft) { $0.isr.contains(broker.id) }
    }

    private func holds(_ broker: BrokerRegistration, _ state: PartitionState) -> Bool {
        state.directory(on: broker.id).map(broker.holdsReplicas) == true
    }

    @_optimize(none)
    private func checkDirectories(of new: NewBroker) throws(MetadataError) {
        if let directory = Self.repeated(new.directories).min() {
            throw MetadataError(
                .invalidRegistration, "Two log directories have the id \(directory). Remove the copy from log.dirs.")
        }
        let reserved = [ReplicaDirectory.unassigned, ReplicaDirectory.lost, ReplicaDirectory.migrating, ReplicaDirectory.emptied]
        if let directory = new.directories.first(where: reserved.contains) {
            throw MetadataError(.invalidRegistration, "Log directory id \(directory) is reserved.")
        }
        for other in image.nodesByID where other.id != new.id {
            if let directory = new.directories.first(where: other.directories.contains) {
                throw MetadataError(
                    .invalidRegistration,
                    "Broker \(other.id) is already registered with directory \(directory)")
            }
        }
    }

    /// A broker that cannot work at the cluster's levels must not join.
    private func checkFeatures(of new: NewBroker) throws(MetadataError) {
        for (name, level) in image.features.sorted(by: { $0.key < $1.key }) {
            let range = new.features.first { $0.name == name }
            guard let range, range.min <= level, level <= range.max else {
                throw MetadataError(
                    .unsupportedVersion,
                    "Unable to register because the broker does not support finalized version \(level) of \(name)."
                )
            }
        }
    }
}
