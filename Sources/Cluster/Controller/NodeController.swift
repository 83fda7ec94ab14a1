import Configuration
import HashTreeCollections
package import Metadata
package import Vocabulary

/// Decides the nodes' life cycle: the operator's commands, and what follows from the passing of time.
package struct NodeController {
    package static let maintenanceMaxMs: Int64 = 30 * 86_400_000
    /// After this, only the periodic election returns leaderships.
    private static let returnMaxMs: Int64 = 3_600_000

    private let controller: Controller
    private let now: Timestamp

    package init(_ controller: Controller, at now: Timestamp) {
        (self.controller, self.now) = (controller, now)
    }

    private var image: ClusterImage { controller.image }

    func decide(_ command: NodeCommand) throws(MetadataError) -> [MetadataRecord] {
        switch command {
        case .startMaintenance(let id, let durationMs, let others):
            try requireRegistration(of: id)
            guard (1...Self.maintenanceMaxMs).contains(durationMs) else {
                throw MetadataError(.invalidRequest, "A maintenance must last between 1 ms and 30 days.")
            }
            if let others,
                let other = image.nodes(in: .maintenance).first(where: { $0 != id && !others.contains($0) })
            {
                throw MetadataError(
                    .policyViolation,
                    "Node \(other) has just entered maintenance. Check again whether node \(id) can stop.")
            }
            let since = image.nodes.marks[id].flatMap { $0.kind == .maintenance ? $0.since : nil } ?? now
            return [.nodes(.marked(id, NodeMark(.maintenance, since: since, until: later(by: durationMs))))]
        case .endMaintenance(let id):
            try requireRegistration(of: id)
            return image.state(ofNode: id) == .maintenance ? [returning(id)] : []
        case .enrollment(let command):
            return try EnrollmentController(image: image, now: now).decide(command).map {
                .nodes(.enrollment($0))
            }
        case .offerVote(let id, let epoch, let offer):
            guard image.node(id)?.epoch == epoch else {
                throw MetadataError(
                    .staleBrokerEpoch, "Node \(id) has registered again since it offered its vote.")
            }
            return image.nodes.offers[id] == offer ? [] : [.nodes(.offered(id, offer))]
        }
    }

    private func requireRegistration(of id: BrokerID) throws(MetadataError) {
        guard image.node(id) == nil else { return }
        throw MetadataError(
            .brokerIdNotRegistered, "The cluster has no node \(id). Run 'needletail cluster nodes'.")
    }

    private func later(by milliseconds: Int64) -> Timestamp {
        Timestamp(milliseconds: now.milliseconds + milliseconds)
    }

    private func returning(_ id: BrokerID) -> MetadataRecord {
        .nodes(.marked(id, NodeMark(.returning, since: now, until: later(by: Self.returnMaxMs))))
    }

    /// The changes of state that are due.
    /// - Parameter expiryTime: the earliest plausible time, so that a wrong clock ends no maintenance.
    package func review(awayMs: [BrokerID: Int64], expiryTime: Timestamp) -> [MetadataRecord] {
        if awayMs.isEmpty, image.nodes.marks.isEmpty { return [] }
        let timeoutMs: Int64 = controller.configs[HealingProperties.brokerTimeoutMs]
        return image.nodesByID.flatMap { node -> [MetadataRecord] in
            func action(_ code: String, _ reason: String) -> MetadataRecord {
                .nodes(.acted(AutomaticAction(code, node: node.id, reason: reason, at: now)))
            }
            let mark = image.nodes.marks[node.id]
            let hasExpired: Bool = mark.map { $0.until <= expiryTime } == true
            switch mark?.kind {
            case .maintenance:
                return hasExpired
                    ? [returning(node.id), action("maintenance_expired", "its time has run out")] : []
            case .lost:
                return node.isActive
                    ? [.nodes(.marked(node.id, nil)), action("node_returned", "it is running again")] : []
            case _ where !node.isActive && awayMs[node.id] ?? 0 >= timeoutMs:
                return [
                    .nodes(.marked(node.id, NodeMark(.lost, since: now))),
                    action(
                        "node_lost", "it has been away for \(timeoutMs / 1000) s (balancer.broker.timeout.ms)"
                    ),
                ]
            case .returning where hasExpired: return [.nodes(.marked(node.id, nil))]
            default: return []
            }
        }
    }

    /// Moves leaderships off the brokers in maintenance, and back to those that have left it. Scans all partitions.
    package func moveLeaderships() -> [MetadataRecord] {
        let leaving = image.nodes.nodes(marked: .maintenance)
        let returning = image.nodes.nodes(marked: .returning).filter { image.node($0)?.isActive == true }
        if leaving.isEmpty, returning.isEmpty { return [] }
        var rules = Controller.RulesByTopic(controller.configs, restartedUnclean: nil)
        var (records, gained, waiting) = ([MetadataRecord](), [BrokerID: Int](), Set<BrokerID>())
        let misplaced = image.partitions { _, state in
            leaving.contains(state.leader)
                || returning.contains(state.replicas[0]) && state.leader != state.replicas[0]
        }
        for (key, state) in misplaced {
            let (topicRules, preferred) = (rules[key.topic], state.replicas[0])
            var successors = state.isr.filter {
                state.leader != .none && topicRules.isWell($0, state.directory(on: $0) ?? .zero)
                    && image.reuploadHolder(of: key, missingFrom: [$0]) == nil
            }
            if successors.contains(state.nextLeader) {
                waiting.insert(preferred)
                continue
            }
            if successors.contains(preferred) {
                successors = [preferred]
            } else {
                waiting.insert(preferred)
                if !leaving.contains(state.leader) { continue }
            }
            guard let next = successors.min(by: { gained[$0, default: 0] < gained[$1, default: 0] }),
                let change = PartitionChange(from: state, to: state.handingOver(to: next, topicRules))
            else { continue }
            gained[next, default: 0] += 1
            records.append(.partitionChanged(key, change))
        }
        return records + returning.filter { !waiting.contains($0) }.map { .nodes(.marked($0, nil)) }
    }
}
