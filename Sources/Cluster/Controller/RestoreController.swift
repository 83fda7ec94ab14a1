import Configuration
import HashTreeCollections
import Metadata
import Vocabulary

/// Adds the records of a restore point to a new cluster, and skips those that an interrupted restore has added.
struct RestoreController {
    /// Clients reject a leader epoch below one that they have seen, and the original ran on after the restore point.
    private static let leaderEpochMargin: Int64 = 10_000

    let controller: Controller

    @_optimize(none)
    func restore(_ records: [MetadataRecord], from history: UUID128, isLast: Bool) throws(MetadataError)
        -> [MetadataRecord]
    {
        let image = controller.image
        if image.isRestored(from: history), isLast { return [] }
        try image.checkRestore(from: history)
        var draft = Draft(image)
        var placement = ReplicaPlacement(
            brokers: controller.placeableBrokers, demoted: controller.avoidedBrokers,
            chance: controller.chance)
        for record in records { try add(record, to: &draft, &placement) }
        var schedule = draft.image.remote.schedule
        (schedule.restoring, schedule.phase, schedule.pending) = (isLast ? nil : history, nil, [])
        draft.add(.remote(.schedule(schedule)))
        return draft.records
    }

    @_optimize(none)
    private func add(_ record: MetadataRecord, to draft: inout Draft, _ placement: inout ReplicaPlacement)
        throws(MetadataError)
    {
        let image = draft.image
        let interrupted = MetadataError(
            .invalidRequest, "A topic was changed during the restore. Run the restore again.")
        switch record {
        case .topicCreated(let id, let name, _):
            guard image.topics[id] == nil else { return }
            // A client has made the new cluster create this internal topic.
            if let other = image.topicIDs[name] { draft.add(.topicDeleted(other)) }
        case .partitionCreated(let key, let old):
            guard image.partitions[key] == nil else { return }
            guard image.topics[key.topic]?.partitionCount == key.partition else { throw interrupted }
            let wanted: Int = max(old.replicas.count, Int(image.replicaTargets[key.topic] ?? 0))
            let factor = max(1, min(wanted, controller.placeableBrokers.count))
            if factor < wanted, image.replicaTargets[key.topic] == nil { draft.grow(key.topic, to: wanted) }
            var state = controller.newPartition(try placement.place(partitions: 1, replicas: factor)[0])
            state.leaderEpoch = LeaderEpoch(
                Int32(clamping: Int64(old.leaderEpoch.value) + Self.leaderEpochMargin))
            return draft.add(.partitionCreated(key, state))
        case .replicaTargetSet(let id, _): guard image.topics[id] != nil else { throw interrupted }
        case .remote(.log(let key, _)):
            guard image.partitions[key] == nil else { return }
            guard image.topics[key.topic] != nil else { throw interrupted }
        case .remote(.removals(let key, _)): guard image.partitions[key] != nil else { throw interrupted }
        case .remote(.defaultBackup(let id, _)):
            guard image.topics[id] != nil else { throw interrupted }
        case .remote(.source(let source)):
            // Two restores at once must not mix their points.
            guard image.remote.source(source.history)?.point ?? source.point == source.point else {
                throw MetadataError(.invalidRequest, "Another restore is running.")
            }
        case .configSet(let resource, let name, _):
            // The new cluster has its own bucket, listeners and administrators.
            if resource.kind == .broker, controller.catalogues.broker[name]?.appliesAtRestart == true {
                return
            }
            guard resource.kind != .topic || image.topicIDs[resource.name] != nil else { throw interrupted }
        case .producerIDsAllocated(_, _, let next): guard next > image.nextProducerID else { return }
        // The brokers and the operator may be logged in with these.
        case .scramCredentialSet(let entry):
            guard image.scramCredential(user: entry.user, mechanism: entry.mechanism) == nil else { return }
        case .aclCreated, .clientQuotaSet: break
        default: throw MetadataError(.invalidRequest, "The restore point has an unexpected record.")
        }
        draft.add(record)
    }
}
