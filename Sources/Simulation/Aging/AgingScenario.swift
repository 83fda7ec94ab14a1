import Admin
import BrokerRuntime
import Client
import HashTreeCollections
import Messages
import Metadata
import Records
import SimulatedDisk
import Vocabulary

/// Months of ordinary use: short-lived clients and topics, a move every day, and a rolling restart every few days.
final class AgingScenario {
    /// Compacted, written once, and never moved.
    private static let staticTopic: String = "static"
    private static let awakeMs: Int64 = 3000

    private unowned let cluster: Cluster
    private let options: AgingOptions
    private let steps: Operator
    private let jobs: AgingJobs
    /// Of the static topic, by broker.
    private var compactions: [Int: Int] = [:]

    private var world: World { cluster.world }

    init(_ steps: Operator) {
        (self.steps, cluster, options) = (steps, steps.cluster, steps.simulation.aging)
        jobs = AgingJobs(cluster: steps.cluster)
    }

    func run() {
        createTopics()
        let expiry = ExpiryChecker(cluster: cluster, jobs: jobs)
        var growth = GrowthChecker(cluster: cluster)
        for day in 1...options.days where world.failure == nil {
            jobs.runGroups(day: day)
            create("scratch-\(day)", [])
            writeTwice(to: "scratch-\(day)")
            for step in 0..<AgingOptions.dayMs / AgingOptions.stepMs where world.failure == nil {
                jobs.runProducer()
                if step == 1 { move() }
                // Not after the restarts, because no producer expires in a broker's first minutes.
                expiry.checkProducers()
                if step == 3, day.isMultiple(of: options.restartDays) { restartAll() }
                jobs.retryLate()
                skipToNextStep()
            }
            CommandSession.require("a topic can be deleted", in: cluster) {
                try $0.call(AdminRequests.deleteTopics(["scratch-\(day)"]), versionMax: 5)
            }
            expiry.checkCoordinators()
            expiry.checkRecords()
            checkCompactions(on: day)
            growth.endDay()
        }
        growth.check()
        for node in cluster.nodes { node.didLog = nil }
    }

    // MARK: - Topics

    private func createTopics() {
        awaitHealth()
        cluster.noteLedgerTopics(AgingJobs.topics.map { TopicSpec($0) })
        create("events", [])
        create("state", [("cleanup.policy", "compact"), ("remote.storage.enable", "true")])
        create(
            "tiered", [("remote.storage.enable", "true"), ("local.retention.ms", "\(AgingOptions.dayMs)")])
        create(Self.staticTopic, [("cleanup.policy", "compact")])
        writeTwice(to: Self.staticTopic)
        for node in cluster.nodes {
            node.didLog = { [self, number = node.number] line in
                guard line.message == "Compacted a log.",
                    line.fields.contains(where: { $0.value == Self.staticTopic })
                else { return }
                compactions[number, default: 0] += 1
            }
        }
    }

    private func create(_ name: String, _ configs: [(name: String, value: String)]) {
        let request = TopicAdmin(cluster: cluster, replicas: 3...3).creation(
            of: name, partitions: 1, configs: configs)
        CommandSession.require("a topic can be created", in: cluster) {
            let result = try $0.call(request).topics[0]
            if cluster.state(of: name) == nil { try ClientError.check(result.errorCode, result.errorMessage) }
        }
    }

    private func writeTwice(to topic: String) {
        var builder = BatchBuilder()
        for value: UInt8 in [1, 2] { builder.append(timestamp: world.wallClockMs, key: [0], value: [value]) }
        jobs.write(builder.finish(), to: [topic])
    }

    /// Its segment rolls after a week.
    private func checkCompactions(on day: Int) {
        if compactions.values.contains(where: { $0 > 1 }) {
            world.fail("a clean log is not compacted again", "\(compactions.values.sorted()) rounds")
        } else if day >= 9, compactions.count < 3 {
            world.fail("an idle log is compacted", "only on \(compactions.count) brokers")
        }
    }

    // MARK: - Operations

    /// The new replica becomes the preferred leader. With several directories, another replica changes its own.
    private func move() {
        let topic: String = steps.pick(
            AgingJobs.topics + [TopicName.consumerOffsets, TopicName.transactionState])
        guard let old = cluster.state(of: topic)?.replicas else { return }
        let new: [BrokerID] = cluster.nodes.map(\.id).filter { !old.contains($0) } + old.dropFirst()
        let directory = AlterReplicaLogDirsRequest.AlterReplicaLogDir(
            path: steps.pick(cluster.node(Int(old[1].value)).disks).name,
            topics: [.init(name: topic, partitions: [0])])
        CommandSession.require("a move can start", in: cluster) {
            _ = try $0.call(AlterReplicaLogDirsRequest(dirs: [directory]), to: .broker(old[1]))
            _ = try $0.call(AdminRequests.reassign([(topic, 0, new.map(\.value))]))
        }
        cluster.require("a move ends") { cluster.state(of: topic)?.replicas == new ? nil : cluster.standing }
        awaitHealth()
    }

    private func restartAll() {
        for node in cluster.nodes {
            if world.faults.once(in: 4) { steps.halt(node, by: .kill) } else { steps.stopCleanly(node) }
            steps.start(node)
            cluster.run(forMs: 500)
            awaitHealth()
        }
    }

    private func skipToNextStep() {
        cluster.run(forMs: 1000)
        cluster.skip(ms: AgingOptions.stepMs - world.now.nanoseconds / 1_000_000 % AgingOptions.stepMs)
        cluster.run(forMs: Self.awakeMs)
        awaitHealth()
    }

    private func awaitHealth() {
        cluster.require("the cluster is whole", withinMs: 180_000) {
            cluster.isHealthy ? nil : cluster.standing
        }
    }
}
