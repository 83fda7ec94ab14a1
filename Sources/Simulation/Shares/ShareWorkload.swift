import Messages
import Metadata
import Vocabulary

/// Runs share groups on the ledger's queue topics.
final class ShareWorkload {
    private unowned let cluster: Cluster
    private let options: ShareOptions
    private let logs: [RecordLedger]
    private let checkers: [QueueChecker]
    private let admin: ShareAdmin
    private let consumers: [ShareConsumer]
    private let clients: [KafkaClient]
    private let settings: [SettingsHistory]
    private let queueOperator: QueueOperator?
    private let deadLetters: DeadLetterReader

    private var world: World { cluster.world }

    /// Adds its clients to the cluster.
    init(_ options: ShareOptions, topics: TopicWorkload, cluster: Cluster) {
        let world = cluster.world
        let logs = topics.logs.filter(\.spec.isQueue)
        let admin = ShareAdmin(
            logs: logs, replicas: topics.options.replicas, cluster: cluster, options: options)
        let sessionEnds = SessionEnds(isForwarded: cluster.kafka.options.isBalanced)
        for node in cluster.nodes {
            node.willCloseKafkaConnection = { [host = node.host] in
                sessionEnds.add(of: $0, at: host, time: world.now)
            }
        }
        settings = options.groups.map { SettingsHistory(group: $0.name, $0.rules, cluster: cluster) }
        let groups = settings.map { settings in
            logs.map { QueueChecker(settings: settings, log: $0, sessionEnds: sessionEnds, cluster: cluster) }
        }
        (self.cluster, self.logs, self.admin, checkers) = (cluster, logs, admin, Array(groups.joined()))
        self.options = options
        deadLetters = DeadLetterReader(options, cluster: cluster)
        consumers = (0..<groups.count * options.members).map {
            ShareConsumer(
                "worker-\($0)", checkers: groups[$0 % groups.count], admin: admin, sessionEnds: sessionEnds,
                cluster: cluster, options: options)
        }
        queueOperator =
            options.operations.isEmpty
            ? nil
            : QueueOperator(
                settings: settings, checkers: checkers, consumers: consumers, cluster: cluster,
                options: options)
        var others: [any ClientDriver] = [admin] + consumers
        if let queueOperator { others.append(queueOperator) }
        clients = others.map(cluster.addKafkaClient(drivenBy:))
    }

    var coverage: ShareCoverage {
        (checkers.flatMap { [$0.coverage, $0.accounts.coverage] }
            + consumers.map(\.coverage))
            .reduce(into: ShareCoverage()) { $0.add($1) }
    }

    /// One for each group and retained partition. A group that the operator has stopped does not stall.
    var measuredClients: [MeasuredClient] {
        checkers.filter(\.log.spec.isRetained).map { [world, consumers] checker in
            let members: [ShareConsumer] = consumers.filter { $0.group == checker.group }
            let own: [KafkaClient] = clients.filter { client in members.contains { $0 === client.driver } }
            // The first delivery after an acceptance counts too. Otherwise the wait for an open transaction, and a round of
            // acknowledgements that a leader change voids, would add up to one stall.
            var last: (accepts: Int64, deliveries: Int64) = (0, .max)
            return MeasuredClient(.queue, checker.name, own) {
                let (accepts, deliveries) = (
                    Int64(checker.coverage[.accept]), Int64(checker.coverage[.delivery])
                )
                if accepts != last.accepts { last = (accepts, deliveries) }
                return members.contains(where: \.mustStop)
                    ? -world.now.nanoseconds : 2 * accepts + (deliveries > last.deliveries ? 1 : 0)
            }
        }
    }

    var groups: [String] { options.groups.map(\.name) }

    func makeDeadLetterReader() -> DeadLetterReader { DeadLetterReader(options, cluster: cluster) }

    var deliveryCount: Int { checkers.reduce(0) { $0 + $1.coverage[.delivery] } }

    var changeCoverage: QueueChangeCoverage {
        var total = queueOperator?.coverage ?? QueueChangeCoverage()
        for checker in checkers { total.add(checker.changeCoverage) }
        for log in logs where log.isAddedLater && log.exists { total.count(.partitionAdded) }
        return total
    }

    /// Runs until tasks are delivered, so that the faults have something to hit.
    func awaitSetUp() {
        cluster.require("share groups can be set up") { deliveryCount > 0 ? nil : cluster.standing }
    }

    /// Call once the producers have stopped. The groups must then finish every task.
    func drainAndCheck() {
        for client in clients { client.isSteady = true }
        // Due times are on the leader's clock, and one that ran ahead may have set them.
        cluster.setClocks(skewMs: cluster.pastSkewsMs.upperBound)
        cluster.require("an operation on a share group completes") {
            queueOperator?.unfinishedOperation.map { "\($0); \(cluster.standing)" }
        }
        admin.watchLag()
        cluster.require("the lag of every share group reaches 0", withinMs: 90_000) {
            checkers.lazy.filter(\.log.exists).compactMap(self.backlog).first
        }
        // A task that retention has removed leaves the lag before its leader writes the dead letter.
        let lockMs = settings.map(\.longestLockMs).max()!
        let deadline = world.now.adding(milliseconds: 2 * lockMs + 5000)
        while world.failure == nil, let loss = findLoss() {
            if world.now >= deadline { world.fail(loss.rule, loss.details) }
            cluster.run(forMs: 200)
        }
        for client in clients { client.isQuiet = true }
        if options.probesLocks, !options.limitsMemory, world.failure == nil,
            let log = logs.first(where: \.exists)
        {
            LockProbe(log: log, cluster: cluster).run()
        }
    }

    /// Deletes the topics under the running members. No broker may keep their share state.
    func deleteTopics() {
        guard options.deletesTopics else { return }
        for client in clients {
            client.isQuiet = false
            client.wakeNow()
        }
        cluster.run(forMs: 300)
        for log in logs { log.exists = false }
        BucketCleanup(cluster: cluster, logs: logs).deleteTopics()
        cluster.run(forMs: 2000)
        for client in clients { client.isQuiet = true }
        // Coordinators look for it once a minute.
        cluster.require("a deleted topic leaves no share state", withinMs: 130_000) {
            cluster.nodes.first { $0.shareStateBytes > 0 }.map {
                "broker \($0.number) has \($0.shareStateBytes) bytes"
            }
        }
    }

    private func findLoss() -> Violation? {
        guard deadLetters.hasLeaders else {
            return Violation("the dead-letter topic has a leader", cluster.standing)
        }
        world.check("dead letters") { () throws(Violation) in
            for letter in try deadLetters.readNew() {
                guard
                    let checker = checkers.first(where: {
                        $0.group == letter.group && $0.log.id == letter.source
                    })
                else { throw Violation("a dead letter names its task", "found \(letter)") }
                checker.add(letter)
            }
        }
        for checker in checkers where checker.log.exists {
            do { try checker.checkNothingIsLost(admin.latestCounts(of: checker)!) } catch {
                return Violation(error.rule, "\(checker.name): \(error.details)")
            }
        }
        return nil
    }

    private func backlog(of queue: QueueChecker) -> String? {
        let counts = admin.latestCounts(of: queue)
        if let counts, counts.lag == 0, counts.startOffset >= queue.log.end { return nil }
        return
            "\(queue.name): \(counts.map { "\($0)" } ?? "no offsets"); \(cluster.standing)"
    }
}
