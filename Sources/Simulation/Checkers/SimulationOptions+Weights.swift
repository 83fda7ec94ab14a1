/// Estimates for `SeedGuide`. They only steer: a pair counts when a run has reached it.
extension SimulationOptions {
    /// Roughly the share of seconds in which the activity occurs, once its phase has begun.
    func weight(of activity: Activity) -> Double {
        switch activity {
        case .feature(let feature): uses(feature) ? 1 : 0
        case .phase(let event): store.isEnabled && reaches(event) ? 0.5 : 0
        case .fault(let name): weight(ofFault: name)
        case .action(let action): weight(of: action)
        }
    }

    private func hasTopic(where predicate: (TopicSpec) -> Bool = { _ in true }) -> Bool {
        workload.topics.specs.contains(where: predicate)
    }

    private func uses(_ feature: Feature) -> Bool {
        switch feature {
        case .znodes: workload.clients > 0
        case .topicChanges: workload.kafka.clients > 0 && workload.kafka.deletes
        case .groups: workload.kafka.workers > 0
        case .transactions:
            liveness.isEnabled || workload.kafka.transactors > 0
                || hasTopic() && workload.topics.transactionalProducers > 0
        case .queues: workload.shares.isEnabled
        case .compaction: hasTopic(where: \.isCompacted)
        case .retention: hasTopic { $0.retentionMs > 0 || $0.retentionBytes > 0 }
        case .uploads: store.isEnabled
        case .remoteReads: hasTopic(where: \.evictsRecords)
        case .schemas: usesSchemas
        case .acls: isSecured
        case .closedLogs: properties["log.idle.close.min.replicas"] != nil
        case .forwarding: workload.kafka.isBalanced
        case .separateControllers: hasSeparateControllers
        case .applications: runsApplications
        }
    }

    private var usesCoordinators: Bool {
        [.groups, .transactions, .queues, .schemas, .applications].contains(where: uses)
    }

    private func reaches(_ event: TieringEvent) -> Bool {
        switch event {
        case .uncleanElection: hasTopic(where: \.isUnclean)
        case .trial: tiering.hasTrial && (reaches(.disaster) || reaches(.drill))
        case .disaster: tiering.restore == .disaster
        case .drill: tiering.restore == .drill
        default: tiering.restore == .clone
        }
    }

    private func weight(ofFault name: String) -> Double {
        if name.hasPrefix("sick.") {
            return liveness.isEnabled && name.dropFirst(5) == liveness.sickness.rawValue ? 1 : 0
        }
        if name.hasPrefix("store.") {
            let isDrawn: Bool = store.isEnabled && store.faults.contains { name.dropFirst(6) == $0.rawValue }
            return isDrawn ? 0.7 / Double(store.faults.count) : 0
        }
        if faults.operations.faults.contains(where: { $0.rawValue == name }) { return 0.3 }
        guard let kind = faults.kinds.first(where: { $0.rawValue == name }) else { return 0 }
        if [.rot, .rotRecords, .badSector].contains(kind) && faults.rotting.isEmpty
            || kind == .wipe && disks == 1
        {
            return 0
        }
        guard kind.isPeriodic else { return voters > 1 ? 0.3 : 0 }
        return min(1, 1000 / Double(faults.gapMs) / Double(faults.kinds.count(where: \.isPeriodic)))
    }

    private func weight(of action: OperatorAction) -> Double {
        let topics: TopicOptions = workload.topics
        guard topics.actions.contains(action), applies(action) else { return 0 }
        let perSecond: Double = (action.isCommand ? 300 : 1000) / Double(max(1, topics.operatorPauseMs))
        return min(1, perSecond / Double(topics.actions.count { $0.isCommand == action.isCommand }))
    }

    private func applies(_ action: OperatorAction) -> Bool {
        switch action {
        case .status, .canStop, .deleteProtected, .maintenance, .apply: true
        // These count only if they move a replica.
        case .drain:
            brokerRoleCount
                > max(workload.topics.replicas.upperBound, workload.kafka.replicas, usesCoordinators ? 3 : 1)
        case .rebalance:
            hasTopic() && brokerRoleCount > workload.topics.replicas.lowerBound
                && workload.topics.actions.contains(.reassign)
        case .reassign, .moveLog, .elect, .alterConfig: hasTopic()
        case .mirror, .promote: hasTopic() && workload.topics.actions.contains(.mirror)
        case .trim: hasTopic(where: \.isTrimmed)
        case .grow: hasTopic { $0.partitions.count > 1 }
        case .recreate: hasTopic(where: \.isRecreated)
        case .switchTiering, .disableTiering: hasTopic(where: \.switchesTiering)
        case .restoreTopic: hasTopic { $0.isTiered && !$0.isRecreated && !$0.isUnclean }
        case .resetBucket, .verifyPoint: store.isEnabled
        case .redrive: workload.shares.isEnabled
        }
    }
}
