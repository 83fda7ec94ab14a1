import BalancePlanner
import Balancing
import Controller
import HashTreeCollections
import Metadata
import Testing
import Vocabulary

/// The life cycle in the real controller. Broker 1 leads the four partitions of "t", which are on brokers 1 to 3.
final class NodeStateTests {
    private static let timeoutMs: Int64 = 1_800_000
    private var controller = Controller(
        seed: 1,
        catalogues: ConfigCatalogues(features: [BalancerProperties.all], rules: [BalancerProperties.self]))

    private var image: ClusterImage { controller.image }
    private var leaders: [BrokerID] { image.partitions(of: image.topic(named: "t")!).map(\.leader) }

    init() throws {
        try run(.formatCluster(clusterID: "c", features: FeatureRange.served.map { ($0.name, $0.max) }))
        for number: Int32 in 1...4 { try register(BrokerID(number)) }
        try run(
            .createTopics(
                [NewTopic(name: "t", assignments: (0..<4).map { ($0, [1, 2, 3]) })], validateOnly: false))
    }

    private func register(_ id: BrokerID) throws {
        let uuid = UUID128(high: 7, low: UInt64(id.value))
        let endpoint = BrokerEndpoint(name: "PLAINTEXT", host: "h", port: 1, securityProtocol: 0)
        try run(
            .registerBroker(
                NewBroker(
                    id: id, clusterID: "c", incarnation: uuid, endpoints: [endpoint], directories: [uuid],
                    features: FeatureRange.served, startsFenced: false, stoppedCleanly: true)))
    }

    private func apply(_ records: [MetadataRecord]) {
        controller.replay(records, at: image.lastOffset + 1)
        #expect(ClusterImage(snapshot: image.snapshotRecords, at: image.lastOffset) == image)
    }

    private func run(_ command: MetadataCommand) throws {
        apply(try controller.decide(command, at: 0).records)
    }

    private func review(awayMs: [BrokerID: Int64] = [:], at now: Timestamp = 1) {
        apply(NodeController(controller, at: now).review(awayMs: awayMs, expiryTime: now))
        apply(NodeController(controller, at: now).moveLeaderships())
        for (key, state) in image.partitions where state.nextLeader != .none {
            let proposal = PartitionProposal(
                partition: key, leaderEpoch: state.leaderEpoch, partitionEpoch: state.partitionEpoch, isr: [])
            #expect(throws: Never.self) {
                try self.run(
                    .alterPartitions(state.leader, epoch: self.image.brokers[state.leader]!.epoch, [proposal])
                )
            }
        }
    }

    private func fence(_ id: BrokerID) throws { try run(.fenceBroker(id, epoch: image.brokers[id]!.epoch)) }

    @Test func `a maintenance spreads the leaderships, keeps them away, and returns them when it expires`()
        throws
    {
        try run(.nodes(.startMaintenance(1, durationMs: 100, others: [])))
        review()
        try run(.electLeaders(nil, unclean: false))
        #expect(image.state(ofNode: 1) == .maintenance && leaders.sorted() == [2, 2, 3, 3])
        review(at: 100)
        #expect(leaders == [1, 1, 1, 1] && image.nodes.marks.isEmpty)
        #expect(image.nodes.actions.map(\.code) == ["maintenance_expired"])
    }

    @Test func `a broker in maintenance leads as a last resort, and gets new replicas last`() throws {
        try run(.nodes(.startMaintenance(2, durationMs: 100, others: nil)))
        try run(
            .createTopics(
                [NewTopic(name: "new", partitionCount: 6, replicationFactor: 3)], validateOnly: false))
        #expect(image.partitions(of: image.topic(named: "new")!).allSatisfy { !$0.replicas.contains(2) })
        try fence(1)
        #expect(leaders == [3, 3, 3, 3])
        try fence(3)
        review()
        #expect(leaders == [2, 2, 2, 2])
    }

    @Test func `of two maintenances that were checked at once, the second is refused`() throws {
        try run(.nodes(.startMaintenance(1, durationMs: 100, others: [])))
        #expect(throws: MetadataError.self) {
            try self.run(.nodes(.startMaintenance(2, durationMs: 100, others: [])))
        }
        #expect(throws: MetadataError.self) {
            try self.run(.nodes(.startMaintenance(9, durationMs: 100, others: nil)))
        }
        #expect(throws: MetadataError.self) {
            try self.run(.nodes(.startMaintenance(4, durationMs: .max, others: nil)))
        }
        try run(.nodes(.startMaintenance(4, durationMs: 100, others: [1])))
        #expect(image.nodes(in: .maintenance) == [1, 4])
    }

    @Test func `an absent broker is lost after the timeout, which a maintenance restarts`() throws {
        var absences = NodeAbsences()
        func pass(toMs milliseconds: Int64) {
            let now = Instant(nanoseconds: milliseconds * 1_000_000)
            absences.observe(image, at: now)
            review(awayMs: absences.milliseconds(at: now))
        }
        try fence(1)
        pass(toMs: 0)
        try run(.nodes(.startMaintenance(1, durationMs: 100, others: nil)))
        pass(toMs: 2 * Self.timeoutMs)
        try run(.nodes(.endMaintenance(1)))
        pass(toMs: 3 * Self.timeoutMs)
        pass(toMs: 4 * Self.timeoutMs - 1)
        #expect(image.state(ofNode: 1) == .active)
        pass(toMs: 4 * Self.timeoutMs)
        #expect(BalancerPolicy(controller.configs, awayMs: [1: 0]).scope(of: .automatic).leaving == [1])
        try run(.unfenceBroker(1, epoch: image.brokers[1]!.epoch))
        review()
        #expect(
            image.state(ofNode: 1) == .active
                && image.nodes.actions.map(\.code) == ["node_lost", "node_returned"])
    }

    @Test func `a drain and an unregistration map to states, and a new node with the id inherits neither`()
        throws
    {
        try run(.balancer(.submit(BalanceIntent(.drain(4), bytesPerSecond: nil, parallel: 1))))
        #expect(image.nodes(in: .draining) == [4])
        try run(.balancer(.cancel(.drain(4))))
        try run(.nodes(.offerVote(4, epoch: image.brokers[4]!.epoch, VoterOffer(host: "h", port: 2))))
        try run(.nodes(.startMaintenance(4, durationMs: 100, others: nil)))
        try run(.unregisterBroker(4))
        #expect(image.state(ofNode: 4) == .retired && image.nodes.nodes(marked: .retired) == [4])
        try register(4)
        #expect(image.state(ofNode: 4) == .active && image.nodes.marks.isEmpty && image.nodes.offers.isEmpty)
    }

    @Test func `the list of actions is limited, and merges the steps of one plan`() {
        apply(
            (0..<300).map {
                .nodes(.acted(AutomaticAction("node_lost", node: BrokerID($0), reason: "", at: 0)))
            })
        apply(
            (0..<300).map { _ in
                .nodes(.acted(AutomaticAction("moves_started", partitions: 2, reason: "", at: 0)))
            })
        #expect(
            image.nodes.actions.count == NodeTable.actionsMax && image.nodes.actions.last?.partitions == 600)
    }
}
