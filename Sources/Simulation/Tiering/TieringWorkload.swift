import HashTreeCollections
import Metadata
import RemoteLog
import Vocabulary

/// The clients of one cluster's tiered topics.
final class TieringWorkload {
    let logs: [TieredLog]
    let committer: PositionCommitter?
    private unowned let cluster: Cluster
    private let producers: [ModelProducer]
    private let reader: HistoryReader
    private let admin: TieringAdmin
    private let scanner: LogScanner
    private let clients: [KafkaClient]

    /// Adds its clients to the cluster, and starts them. Leaves the writes of the unclean topic to `UncleanElection`.
    init(logs: [TieredLog], _ simulation: SimulationOptions, cluster: Cluster) {
        let (options, targets) = (simulation.tiering, logs.filter { $0.topic != .unclean })
        (self.logs, self.cluster) = (logs, cluster)
        producers =
            targets.isEmpty
            ? []
            : ModelProducer.all(
                named: "tiered", transactional: options.transactionalProducers, targets: targets,
                cluster: cluster, pauseMs: options.pauseMs)
        committer = logs.first { $0.topic == .kept }.map(PositionCommitter.init)
        (reader, scanner) = (HistoryReader(logs: logs, cluster: cluster), LogScanner(cluster: cluster))
        let replicas = simulation.faults.operations.faults.isEmpty ? 2...3 : 3...3
        admin = TieringAdmin(
            logs: targets, admin: TopicAdmin(cluster: cluster, replicas: replicas),
            pauseMs: options.adminPauseMs)
        var drivers: [any ClientDriver] = [reader, admin] + producers
        if let committer { drivers.append(committer) }
        if let log = logs.last(where: { $0.topic == .kept }) {
            drivers.append(LateRetrier(log: log, cluster: cluster))
        }
        clients = drivers.map(cluster.addKafkaClient(drivenBy:))
        resume()
    }

    var coverage: TieringCoverage {
        var total = reader.coverage
        total.add(admin.coverage)
        return total
    }

    /// - Parameter isSteady: the producers never idle, and the admin does nothing.
    func resume(isSteady: Bool = false) {
        for client in clients {
            (client.isSteady, client.isQuiet) = (isSteady, false)
            client.wakeNow()
        }
    }

    /// The producers leave their transactions open.
    func stop() {
        for client in clients { client.isQuiet = true }
        cluster.run(forMs: 5000) { clients.allSatisfy(\.isAnswered) }
    }

    /// Ends the admin's work. Every producer must then succeed, and every replica must be in sync.
    func requireProgress() {
        let since = cluster.world.now
        for client in clients { client.isSteady = true }
        cluster.require("every producer of a tiered topic is served") {
            producers.firstIndex { $0.succeededAt <= since }.map { "producer \($0): \(cluster.standing)" }
        }
        cluster.require("every replica rejoins the ISR", withinMs: 60_000) {
            let isInSync = cluster.newestImage?.partitions.values.allSatisfy {
                $0.isr.count == $0.replicas.count
            }
            return isInSync == true && cluster.nodes.allSatisfy(\.isUp) ? nil : cluster.standing
        }
    }

    func readUnuploaded() {
        for log in logs {
            read(log, from: cluster.remoteLog(of: log.id)?.end.value ?? 0, readsCommitted: false)
        }
    }

    /// Stops the clients, and reads everything once a restore point covers it.
    func audit() {
        requireProgress()
        stop()
        cluster.awaitRestorePoint()
        for log in logs { read(log, from: 0, readsCommitted: true) }
        cluster.verifyLogs()
    }

    /// The segments in the bucket must not exceed those of the manifests.
    func requireCollection() {
        cluster.require("unused objects are deleted", everyMs: 500) {
            for log in logs {
                guard let topic = cluster.newestImage?.topic(named: log.topicName), let store = cluster.store
                else { continue }
                let manifest = cluster.remoteLog(of: log.id)?.manifest
                let segments = store.bucket.timelySegments(in: "\(topic.id)/\(log.partition)").filter {
                    BucketLayout.offset(in: $0.key) ?? 0 <= manifest?.name.metadataOffset ?? .max
                }
                if segments.reduce(0, { $0 + $1.bytes }) > manifest?.byteCount ?? 0 {
                    return "\(log.id) uses \(manifest?.byteCount ?? 0) bytes of \(segments)"
                }
            }
            return nil
        }
    }

    private func read(_ log: TieredLog, from start: Int64, readsCommitted: Bool) {
        let fetched = scanner.scan(log, from: start, reaching: log.end, readsCommitted: readsCommitted)
        cluster.world.check("scan of \(log.id)") { () throws(Violation) in
            if fetched.start > start { try log.check(logStart: fetched.start) }
            try log.check(fetched, readsCommitted: readsCommitted)
        }
    }
}
