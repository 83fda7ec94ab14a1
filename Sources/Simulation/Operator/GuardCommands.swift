import Admin
import BrokerRuntime
import Configuration
import CoreProperties
import HashTreeCollections
import Messages
import Metadata
import Partitions
import PlacementAdmin
import Vocabulary

/// `cluster can-stop`, `cluster maintenance`, and attempts to delete a protected topic.
final class GuardCommands {
    private static let topic: String = "protected"
    private static let protection: String = TopicProperties.deletionProtection.name

    private unowned let cluster: Cluster
    /// The protected topic, and the metadata offset from which it is known to exist.
    private var created: (id: TopicID, offset: Offset)?

    private var world: World { cluster.world }

    init(cluster: Cluster) { self.cluster = cluster }

    // MARK: - Stopping

    /// Judges an approval only by what was true throughout the command.
    /// - Returns: false if the command has failed, or the nodes' metadata differs.
    func checkStop() -> Bool {
        guard let before = cluster.brokerNodes.first(where: \.isUp)?.topology,
            cluster.nodes.allSatisfy({
                $0.state == .stopped || $0.topology?.image.lastOffset == before.image.lastOffset
            })
        else { return false }
        let ids = Set(cluster.nodes.map(\.id).shuffled(using: &world.workload).prefix(world.random(1...2)))
        let lives: [Int] = cluster.nodes.map(\.life)
        let down: [BrokerID] = cluster.brokerNodes.filter { $0.state == .stopped }.map(\.id)
        let obstacles = CommandSession.run(in: cluster) {
            try StopSurvey($0, acceptsUnavoidable: false).obstacles(toStopping: [Set(ids.map(\.value))])
        }
        guard let obstacles else { return false }
        world.note(.world, "obstacles to stopping", text: "\(ids.sorted()): \(obstacles.map(\.code))")
        // A node that has restarted may have responded with older metadata.
        guard obstacles.isEmpty, lives == cluster.nodes.map(\.life), let after = cluster.newestImage else {
            return true
        }
        let serving = ids.filter {
            after.brokers[$0]?.isFenced == false && after.brokers[$0] == before.image.brokers[$0]
        }
        for (key, state) in before.image.partitions.sorted(by: { $0.key < $1.key })
        where after.partitions[key]?.partitionEpoch == state.partitionEpoch
            && !serving.isDisjoint(with: state.isr)
        {
            guard let minimum = before.topic(id: key.topic)?.config.minInSyncReplicas else { continue }
            let left = state.isr.count { !ids.contains($0) && !down.contains($0) }
            if left < Redundancy.requiredInSync(minimum, of: state.replicas.count) {
                world.fail(
                    "an approved stop keeps the minimum ISR",
                    "\(ids.sorted()) may stop while \(down) are down, but \(key) is \(state)")
            }
        }
        return true
    }

    /// Starts or ends one. A maintenance that is not ended expires.
    /// - Returns: false if the command has failed.
    func changeMaintenance() -> Bool {
        let id: BrokerID = cluster.nodes.randomElement(using: &world.workload)!.id
        let check: NodeMaintenance.Check = world.workload.pick(.strict, .acceptingUnavoidable, .none)
        let (ends, durationMs) = (world.workload.once(in: 4), Int64(world.random(100...4000)))
        let done: Void? = CommandSession.run(in: cluster, diesAt: world.anyCommandDeath()) { session in
            let maintenance = NodeMaintenance(of: id.value, session)
            if ends {
                try maintenance.end()
            } else {
                _ = try maintenance.start(forMs: durationMs, check: check)
            }
        }
        return done != nil
    }

    // MARK: - Deleting

    /// - Returns: false if the topic could not be created yet.
    func deleteProtectedTopic(replicas: ClosedRange<Int>) -> Bool {
        if created == nil {
            let creation = TopicAdmin(cluster: cluster, replicas: replicas).creation(
                of: Self.topic, partitions: 1, configs: [(Self.protection, "true")])
            _ = CommandSession.run(in: cluster) { try $0.call(creation) }
        }
        guard let id = checkedTopicID() else { return false }
        _ = CommandSession.run(in: cluster, diesAt: world.anyCommandDeath()) { try delete(id, through: $0) }
        return checkedTopicID() != nil
    }

    /// Call after the faults have healed. The protection lasts until then, because a deletion may arrive late.
    func finish() {
        // A clock that was ahead may have set the end.
        for id in cluster.newestImage?.nodes(in: .maintenance) ?? [] {
            CommandSession.require("a maintenance can end", in: cluster) {
                try NodeMaintenance(of: id.value, $0).end()
            }
        }
        guard let id = checkedTopicID() else { return }
        cluster.require("a topic can be deleted without its protection") {
            _ = CommandSession.run(in: cluster) { session in
                try session.alter(
                    AdminRequests.alterTopicConfigs(Self.topic, set: [], delete: [Self.protection]))
                try delete(id, through: session)
            }
            return isDeleted ? nil : cluster.standing
        }
    }

    private var isDeleted: Bool {
        guard let created, let image = cluster.newestImage else { return false }
        return image.lastOffset >= created.offset && image.topic(created.id) == nil
    }

    private func checkedTopicID() -> TopicID? {
        if created == nil, let image = cluster.newestImage, let id = image.topicIDs[Self.topic] {
            created = (id, image.lastOffset)
        }
        if isDeleted { world.fail("a protected topic is never deleted", cluster.standing) }
        return created?.id
    }

    private func delete(_ id: TopicID, through session: CommandSession) throws {
        if world.workload.once(in: 2) {
            _ = try session.call(AdminRequests.deleteTopics([Self.topic], timeoutMs: 1000), versionMax: 5)
        } else {
            _ = try session.call(
                DeleteTopicsRequest(topics: [.init(topicId: id)], timeoutMs: 1000), versionMin: 6)
        }
    }
}
