import CommitLog
import Messages
import Metadata
import Partitions
import Records
import Vocabulary

/// Runs share groups on topics with transactions, compaction and retention, while leaders and coordinators move.
final class ShareWorkload {
    private unowned let cluster: Cluster
    private let logs: [TaskLog]
    private let checkers: [QueueChecker]
    private let admin: ShareAdmin
    private let consumers: [ShareConsumer]
    private let producers: [ModelProducer]
    private let producerClients: [KafkaClient]
    private let otherClients: [KafkaClient]

    private var world: World { cluster.world }

    /// Adds its clients to the cluster.
    init(_ options: ShareOptions, cluster: Cluster) {
        let world = cluster.world
        let logs = ShareOptions.Topic.allCases.filter(options.topics.contains).map {
            TaskLog($0, world: world)
        }
        let admin = ShareAdmin(logs: logs, cluster: cluster, options: options)
        let sessionEnds = SessionEnds(isForwarded: cluster.kafka.options.isBalanced)
        for node in cluster.nodes {
            node.willCloseKafkaConnection = { [host = node.host] in
                sessionEnds.add(of: $0, at: host, time: world.now)
            }
        }
        let groups = options.groups.map { name, rules in
            logs.map {
                QueueChecker(group: name, rules: rules, log: $0, sessionEnds: sessionEnds, cluster: cluster)
            }
        }
        (self.cluster, self.logs, self.admin, checkers) = (cluster, logs, admin, Array(groups.joined()))
        consumers = (0..<groups.count * options.members).map {
            ShareConsumer(
                "worker-\($0)", checkers: groups[$0 % groups.count], admin: admin, sessionEnds: sessionEnds,
                cluster: cluster, options: options)
        }
        producers = ModelProducer.all(
            named: "tasks", transactional: options.transactionalProducers, targets: logs, cluster: cluster,
            pauseMs: options.producerPauseMs)
        producerClients = producers.map(cluster.addKafkaClient(drivenBy:))
        let others: [any ClientDriver] = [admin] + consumers
        otherClients = others.map(cluster.addKafkaClient(drivenBy:))
    }

    var coverage: ShareCoverage {
        (logs.map(\.coverage) + checkers.map(\.coverage) + consumers.map(\.coverage))
            .reduce(into: ShareCoverage()) { $0.add($1) }
    }

    /// Runs until tasks are delivered, so that the faults have something to hit.
    func awaitSetUp() {
        cluster.require("share groups can be set up") { coverage[.delivery] > 0 ? nil : cluster.standing }
    }

    /// After the faults, the producers stop, whatever they have open. The groups must then finish every task.
    func drainAndCheck() {
        let since = world.now
        for client in producerClients + otherClients { client.isSteady = true }
        cluster.require("every producer of tasks is served") {
            producers.firstIndex { $0.succeededAt <= since }.map { "producer \($0): \(cluster.standing)" }
        }
        for client in producerClients { client.isQuiet = true }
        // Due times are on the leader's clock, and one that ran ahead may have set them.
        let skewMs = cluster.pastSkewsMs.upperBound
        for node in cluster.nodes { node.clockSkewMs = skewMs }
        cluster.require("every request gets a response") {
            producerClients.allSatisfy(\.isAnswered) ? nil : cluster.standing
        }
        admin.watchLag()
        cluster.require("the lag of every share group reaches 0", withinMs: 90_000) {
            checkers.lazy.compactMap(self.backlog).first
        }
        for client in otherClients { client.isQuiet = true }
        cluster.require("the dead-letter topic has a leader") {
            deadLetterLog == nil ? cluster.standing : nil
        }
        guard world.failure == nil, let deadLetterLog else { return }
        world.check(ShareOptions.deadLetterTopic) { () throws(Violation) in
            try checkDeadLetters(in: deadLetterLog)
        }
        for checker in checkers { checker.checkNothingIsLost(admin.latestCounts(of: checker)!) }
    }

    private func backlog(of queue: QueueChecker) -> String? {
        let counts = admin.latestCounts(of: queue)
        if let counts, counts.lag == 0, counts.startOffset >= queue.log.endOffset { return nil }
        return
            "\(queue.group) in \(queue.log.topicName): \(counts.map { "\($0)" } ?? "no offsets"); \(cluster.standing)"
    }

    private var deadLetterLog: LogReader? {
        let name = ShareOptions.deadLetterTopic
        guard let leader = cluster.state(of: name)?.leader, leader != .none,
            let partition = cluster.node(Int(leader.value)).topology?.topic(named: name)?.partition(0),
            partition.isLed
        else { return nil }
        return partition.reader
    }

    private func checkDeadLetters(in reader: LogReader) throws(Violation) {
        let scratch = CodecScratch()
        var position: Int64 = 0
        while position < reader.endOffset.value {
            let bytes: [UInt8]
            do { bytes = try reader.batches(from: Offset(position), maxBytes: 1 << 20) } catch {
                throw Violation("an in-sync replica can be read", "\(error) at \(position)")
            }
            let records = try TextRecord.decodeAll(bytes, scratch: scratch)
            guard let last = records.last else {
                throw Violation("an in-sync replica can be read", "no record at \(position)")
            }
            for record in records {
                let letter = try DeadLetter(record)
                guard
                    let checker = checkers.first(where: {
                        $0.group == letter.group && $0.log.topicName == letter.topic
                    })
                else { throw Violation("a dead letter names its task", "found \(letter)") }
                checker.add(letter)
            }
            position = last.offset + 1
        }
    }
}
