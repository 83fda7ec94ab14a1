import Vocabulary

/// The phases that a run with an object store adds after its random faults.
struct TieringOptions: Sendable {
    enum Restore: String, CaseIterable, Sendable { case none, disaster, drill, clone }

    var restore: Restore = .none
    var restoredBrokers: Int = 1
    /// A second cluster is restored from the same point, and deletes its topics.
    var hasTrial: Bool = false
    /// The clients must make progress while it lasts.
    var lastingFault: StoreOptions.Fault?
    /// While the topics are deleted at the end.
    var refusesDeletes: Bool = false
    /// The restore asks for a point from before the last faults.
    var restoresEarlierPoint: Bool = false
    /// The operator moves the original's objects to the restored cluster's URL.
    var movesOriginal: Bool = false
    /// The drill stops instead of the original, and its lease expires.
    var endsDrill: Bool = false
    /// A segment is lost permanently before the topics are deleted.
    var losesObject: Bool = false
    /// The fetch size of a read with empty caches, whose downloads are counted. 0: there is none.
    var coldFetchBytes: Int32 = 0
    /// Replaces `restore`, and ends the run.
    var standby: StandbyIncident.Kind?

    static func drawn(from chance: inout SeededGenerator) -> TieringOptions {
        TieringOptions(
            restore: chance.pick(.none, .none, .disaster, .disaster, .disaster, .drill, .drill, .clone),
            restoredBrokers: chance.pick(1, 2, 3, 4),
            hasTrial: chance.once(in: 3),
            lastingFault: chance.pick(nil, nil, nil, .outage, .hang, .throttle, .stuckPartitions),
            refusesDeletes: chance.once(in: 4), restoresEarlierPoint: chance.once(in: 2),
            movesOriginal: chance.once(in: 2), endsDrill: chance.once(in: 3), losesObject: chance.once(in: 2),
            coldFetchBytes: chance.pick(0, 0, 0, 0, 1, 700))
    }
}

extension SimulationOptions {
    /// Replaces the run's other clients by those of tiered topics.
    mutating func enableTiering() {
        if workload.topics.hasTieredTopics { return }
        var topics = workload.topics
        (topics.specs, topics.hasTieredTopics) = ([], true)
        workload = WorkloadOptions()
        (workload.clients, workload.topics) = (0, topics)
        (store.isEnabled, isSecured, usesSchemas, liveness.isEnabled) = (true, false, false, false)
        (brokers, voters, faultyMs) = (min(brokers, 4), 3, min(faultyMs, 8000))
        faults.kinds.removeAll { $0 == .membership }
    }
}
