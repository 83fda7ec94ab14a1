import Admin
import Messages
import Metadata
import RemoteLog
import Vocabulary

/// Checks that the objects go which the ledger's topics no longer use.
struct BucketCleanup {
    private let cluster: Cluster
    private let client: BlockingClient
    private let logs: [RecordLedger]
    private let topics: [TopicState]

    init(cluster: Cluster, logs: [RecordLedger]) {
        (self.cluster, self.logs, client) = (cluster, logs, BlockingClient(cluster: cluster))
        topics = Set(logs.map(\.topicName)).sorted().compactMap { cluster.newestImage?.topic(named: $0) }
    }

    /// The segments in the bucket must not exceed those of the manifests.
    func requireCollection() {
        guard let bucket = cluster.store?.bucket else { return }
        expireFuturePoints()
        // A collection that is in progress first finishes with the other topics.
        cluster.require(
            "unused objects are deleted", withinMs: limitMs(forKeys: bucket.keys { _ in true }.count),
            everyMs: 500
        ) {
            for log in logs where log.exists {
                let manifest = cluster.remoteLog(of: log.id)?.manifest
                let segments = bucket.timelySegments(in: directory(of: log.id)).filter {
                    BucketLayout.offset(in: $0.key) ?? 0 <= manifest?.name.metadataOffset ?? .max
                }
                if segments.reduce(0, { $0 + $1.bytes }) > manifest?.byteCount ?? 0 {
                    return "\(log.id) uses \(manifest?.byteCount ?? 0) bytes of \(segments)"
                }
            }
            return nil
        }
    }

    /// Each page takes a listing and a deletion.
    private func limitMs(forKeys count: Int) -> Int64 {
        45_000
            + (cluster.store.map { Int64(count / $0.options.pageKeys) * 2 * Int64($0.options.latencyMs) } ?? 0)
    }

    /// Deletes the records of a partition, and then all topics.
    func run(refusesDeletes: Bool) {
        guard let store = cluster.store else { return }
        cluster.run(forMs: 10_000) { !store.hasLateRequests }
        expireFuturePoints()
        if let log = logs.first(where: { $0.exists && $0.spec.policy == .delete }) { deleteRecords(of: log) }
        let directories = topics.flatMap { topic in (0..<topic.partitionCount).map { "\(topic.id)/\($0)" } }
        let packs: [String] = logs.filter(\.exists).flatMap(packs(withRecordsOf:))
        if refusesDeletes { store.hold(.refusedDeletes) }
        for log in logs { log.exists = false }
        deleteTopics()
        if refusesDeletes {
            cluster.require("a clean status means a healthy cluster", withinMs: 20_000, everyMs: 1000) {
                guard let key = keys(in: directories).first, CommandRunner.status(of: cluster) == [] else {
                    return nil
                }
                return "the store refuses to delete \(key)"
            }
            store.hold(nil)
        }
        cluster.require(
            "deletions leave no objects", withinMs: limitMs(forKeys: keys(in: directories).count),
            everyMs: 500
        ) {
            expireFuturePoints()
            return (keys(in: directories) + packs.filter(store.bucket.contains)).first.map {
                "\($0); \(cluster.restoreSchedule)"
            }
        }
    }

    func deleteTopics() {
        if topics.isEmpty { return }
        let request = AdminRequests.deleteTopics(topics.map(\.name), timeoutMs: 1000)
        cluster.require("tiered topics can be deleted") {
            _ = client.call(request, version: 5)
            return topics.first { cluster.state(of: $0.name) != nil }?.name
        }
    }

    /// A point of a clock that was ahead is kept that much longer, unless the operator lowers the retention.
    /// That can show late, because a sole broker holds its old time for a while after its clock is set back.
    private func expireFuturePoints() {
        guard let bucket = cluster.store?.bucket else { return }
        // The original's points are also ahead of a restored cluster whose clock is slow.
        let nowMs = min(
            cluster.world.wallClockMs,
            cluster.restoreSchedule.completeTime.map { $0.milliseconds + 30_000 } ?? .max)
        let isAhead = bucket.keys { $0.split(separator: "/").contains("restore") }.contains {
            let point = try? RestorePoint.decode(bucket[$0] ?? [], key: $0).get()
            return point?.time.milliseconds ?? 0 > nowMs + 1000
        }
        guard isAhead else { return }
        let request = AdminRequests.alterConfigs(
            AdminRequests.brokerResource, "", set: [("remote.storage.restore.retention.ms", "0")], delete: [])
        cluster.require("the retention of restore points can be lowered") {
            client.call(request, version: 1)?.responses.first?.errorCode == 0 ? nil : cluster.standing
        }
    }

    private func deleteRecords(of log: RecordLedger) {
        var isDeleted = false
        let packs: [String] = packs(withRecordsOf: log)
        log.loss.willTrim(before: .max, atMs: cluster.world.wallClockMs)
        let admin = TopicAdmin(cluster: cluster, replicas: 1...1)
        cluster.require("records can be deleted") {
            client.perform {
                admin.deleteRecords(of: log.topicName, partition: log.partition, before: -1, $0) { _ in
                    isDeleted = true
                }
            }
            return isDeleted ? nil : cluster.standing
        }
        // The abort marker of a transaction that has timed out may follow the deletion.
        let existing = Set(keys(in: [directory(of: log.id)]))
        cluster.require("deletions leave no objects", everyMs: 500) {
            expireFuturePoints()
            let kept: [String] = packs.filter { cluster.store?.bucket.contains($0) == true }
            return (keys(in: [directory(of: log.id)]).filter(existing.contains) + kept).first.map {
                "\($0); \(cluster.restoreSchedule)"
            }
        }
    }

    /// Those of its tail. Retention must not take them first, since it leaves packs to end by themselves.
    private func packs(withRecordsOf log: RecordLedger) -> [String] {
        guard log.spec.retentionMs < 0, let store = cluster.store,
            let manifest = cluster.remoteLog(of: log.id)?.manifest, let tail = manifest.tail,
            manifest.name.history == cluster.newestImage?.history?.id
        else { return [] }
        let prefix: String = store.options.url + "/" + BucketLayout(manifest.name.history).packs
        return store.bucket.keys {
            $0.hasPrefix(prefix) && BucketLayout.series(in: $0) == manifest.packing?.series
                && tail.oldestPack...manifest.name.metadataOffset ~= BucketLayout.offset(in: $0) ?? -1
        }
    }

    private func directory(of id: TopicPartition) -> String {
        "\(topics.first { $0.name == id.topic }?.id ?? .zero)/\(id.partition)"
    }

    private func keys(in directories: [String]) -> [String] {
        cluster.store?.bucket.keys { directories.contains(SimulatedBucket.directory(of: $0)) } ?? []
    }
}
