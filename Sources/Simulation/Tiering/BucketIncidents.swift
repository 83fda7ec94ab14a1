import BackupAdmin
import HashTreeCollections
import Metadata
import RemoteLog
import SimulatedDisk
import Vocabulary

/// What can happen to the bucket of a healthy cluster whose clients have stopped.
struct BucketIncidents {
    /// Bytes downloaded per byte read. The segment at the log start comes on top, since it is read only in part.
    private static let downloadFactor: Int = 2

    private let steps: Operator
    private let topics: TopicWorkload
    private let store: SimulatedStore

    private var cluster: Cluster { steps.cluster }

    init(_ steps: Operator, topics: TopicWorkload, store: SimulatedStore) {
        (self.steps, self.topics, self.store) = (steps, topics, store)
    }

    private func directory(of log: RecordLedger) -> String {
        "\(cluster.newestImage?.topicIDs[log.topicName] ?? .zero)/\(log.partition)"
    }

    /// The tiered partitions whose manifests no longer change.
    private var settledLogs: [RecordLedger] {
        topics.logs.filter {
            $0.exists && $0.spec.policy == .delete && $0.spec.retentionMs < 0
                && cluster.remoteLog(of: $0.id)?.manifest != nil
        }
    }

    func readCold(fetchBytes: Int32) {
        guard let log = settledLogs.first(where: \.spec.evictsRecords) else { return }
        cluster.restartAll()
        topics.requireFullISRs()
        let before = store.bucket.downloadedBytes[directory(of: log)] ?? 0
        let read = LogScanner(cluster: cluster, fetchBytes: fetchBytes).scan(log, reaching: log.end).byteCount
        let downloaded = (store.bucket.downloadedBytes[directory(of: log)] ?? 0) - before
        guard downloaded > Self.downloadFactor * read + store.options.sizes.segmentBytes else { return }
        steps.world.fail(
            "a read downloads about what it returns", "\(downloaded) bytes for \(read) of \(log.id)")
    }

    /// `cluster restore --verify` must name the segment, and restore points must continue.
    func loseObject() {
        guard let log = settledLogs.first(where: { !$0.loss.isPossible }),
            let manifest = cluster.remoteLog(of: log.id)?.manifest,
            let key = store.bucket.timelySegments(in: directory(of: log)).map(\.key).filter({
                BucketLayout.offset(in: $0) ?? .max < manifest.name.metadataOffset
            }).randomElement(using: &steps.world.faults)
        else { return }
        store.checksPoints = false
        store.bucket.remove { $0 == key }
        topics.resume(isSteady: true)
        cluster.awaitRestorePoint()
        topics.stop()
        let damage = CommandSession.require("a restore point can be verified", in: cluster) { session in
            var verification = try PointVerification(RestorePoints(session), at: nil)
            try verification.run { _ in }
            return verification.damage.map(\.reason)
        }
        if damage?.contains(where: { $0.firstRange(of: BucketLayout.fileName(of: key)) != nil }) == false {
            steps.world.fail(
                "a verification names a lost object", "it reports \(damage ?? []) instead of \(key)")
        }
    }

    /// A copy of all disks starts beside the original, and deletes its topics. The original must lose nothing.
    func clone() {
        topics.resume(isSteady: true)
        steps.wait(upToMs: 2000)
        let backups = cluster.nodes.map { $0.disks.map { $0.backup() } }
        cluster.awaitRestorePoint()
        let second = SecondCluster("the clone", steps.simulation, beside: cluster)
        let clone = second.cluster
        for (node, backups) in zip(clone.nodes, backups) {
            for (disk, backup) in zip(node.disks, backups) { disk.restore(backup, level: .block) }
        }
        clone.network.addresses = cluster.network.addresses
        clone.noteLedgerTopics(topics.logs.map(\.spec))
        second.start()
        BucketCleanup(cluster: clone, logs: topics.logs).deleteTopics()
        clone.require("a clone stops uploading") {
            clone.restoreSchedule.isForked ? nil : "\(clone.restoreSchedule)"
        }
        clone.run(forMs: 1500)
        second.report(to: steps.world)
        topics.stop()
        cluster.awaitRestorePoint()
        cluster.restartAll()
        topics.audit()
    }
}
