import BrokerRuntime
import CommitLog
import Metadata
import Partitions
import Ports
import RemoteLog
import RemoteReads
import RemoteTransfers
import Replicas
import Vocabulary

/// The control loop's parts for tiered storage, and the periodic check that gives them work.
final class TieredStorage: LoopService, MetadataObserver, RemoteTier {
    private let retention: RemoteRetention
    private let cut: RestorePointCut
    private let loop: ControlEnvironment
    private let topics: HostedTopics
    private let controller: ControllerClient
    private let fileCheck: SegmentFileCheck
    private let roles: ReplicaRoles
    private let store: StoreMonitor
    private let uploader: LogUploader
    private let downloader: LogDownloader
    private let backfiller: LogBackfiller
    private let sources: SourceMonitor
    private let writer: RestorePointWriter
    private let collector: ObjectCollector
    private let leases: LeaseKeeper
    private var nextCheck: Instant = Instant(nanoseconds: 0)
    private var enabledAt: Timestamp?
    private var holdsEviction: Bool = false

    init(
        loop: ControlEnvironment, topics: HostedTopics, controller: ControllerClient, roles: ReplicaRoles,
        disks: DiskMonitor, storage: StorageVerifier, seed: UInt64
    ) {
        (self.loop, self.topics, self.roles) = (loop, topics, roles)
        self.controller = controller
        store = StoreMonitor(loop: loop, controller: controller, seed: seed &+ 3)
        uploader = LogUploader(
            loop: loop, topics: topics, controller: controller, store: store, seed: seed &+ 1)
        retention = RemoteRetention(loop: loop, controller: controller, uploader: uploader)
        downloader = LogDownloader(loop: loop, roles: roles, disks: disks)
        backfiller = LogBackfiller(loop: loop, topics: topics, disks: disks, storage: storage)
        fileCheck = SegmentFileCheck(loop: loop, storage: storage)
        sources = SourceMonitor(loop: loop)
        cut = RestorePointCut(loop: loop, topics: topics, controller: controller, uploader: uploader)
        writer = RestorePointWriter(loop: loop, controller: controller, store: store, seed: seed &+ 2)
        collector = ObjectCollector(loop: loop, controller: controller)
        leases = LeaseKeeper(loop: loop)
    }

    private var isRunning: Bool { loop.remoteSettings.isEnabled && loop.phase == .serving }

    var nextWake: Instant? { isRunning ? Instant.earliest(nextCheck, writer.nextWake) : nil }

    func advance() {
        for partition in roles.takeRestoring() { downloader.add(partition) }
        cut.advance()
        guard loop.remoteSettings.isConfigured, loop.phase == .serving else { return }
        if isRunning {
            if holdsEviction == store.isVerified {
                holdsEviction.toggle()
                if store.isVerified, loop.image.restorePointWriter == loop.nodeID {
                    leases.sendHeartbeatIfDue()
                }
                for partition in loop.schedule.partitions(where: { _ in true }) {
                    partition.tier.holdEviction(holdsEviction || uploader.hasLostObjects(of: partition))
                }
            }
            if loop.now >= nextCheck { check() }
            writer.advance()
        }
        let now = loop.turn.now.timestamp
        enabledAt = enabledAt ?? now
        loop.remote.storage.count {
            ($0.downloadProblem, $0.deletionProblem) = (downloader.problem, collector.problem)
            ($0.leaseProblem, $0.expiredSource) = (leases.problem, sources.expired)
            ($0.backfillProblem, $0.missingSource) = (
                backfiller.problem ?? fileCheck.problem, sources.missing
            )
            $0.hasLimitedPoints = collector.hasLimitedPoints
            $0.restorePointAgeMs = max(
                0,
                now.milliseconds - (loop.image.remote.schedule.completeTime ?? enabledAt ?? now).milliseconds)
            ($0.uploadIntervalMs, $0.restoringPartitions) = (
                loop.remoteSettings.uploadIntervalMs, downloader.count
            )
        }
    }

    func noteChanges(_ records: [MetadataRecord]) {
        for case .remote(let record) in records {
            switch record {
            case .log(let key, _), .reupload(let key, _):
                if let partition = loop.schedule.partition(key) { remoteLogChanged(of: partition) }
            case .schedule, .source, .erasedPacks, .losses, .removals, .defaultBackup: break
            }
        }
    }

    func noteSnapshot() {
        guard loop.image.remote.hasLogs else { return }
        for partition in loop.schedule.partitions(where: { loop.image.remote[$0.key] != nil }) {
            remoteLogChanged(of: partition)
        }
    }

    private func remoteLogChanged(of partition: Partition) {
        let start = partition.tier.logStart
        updateRemoteLog(of: partition)
        if loop.image.remote[partition.key]?.start == start, partition.tier.logStart > start {
            loop.log(
                .warning,
                "The remote records were given up, and this replica has no local copy of older records. When it leads, they are deleted everywhere.",
                partition.id.logFields + [
                    ("from.offset", "\(start)"), ("to.offset", "\(partition.tier.logStart)"),
                ])
        }
        loop.schedule.requestRetention(in: partition)
        if isRunning { uploader.advanceReupload(of: partition) }
    }

    // MARK: - RemoteTier

    var isStoreLost: Bool { isRunning && loop.remote.storage.counters.storeError?.mayMeanLostBucket == true }

    func checkStore(completion: @escaping () -> Void) {
        isRunning && store.isVerified ? store.verify { _ in completion() } : completion()
    }

    func updateRemoteLog(of partition: Partition) {
        guard let log = loop.image.remote[partition.key] else { return }
        // After tiered storage was switched off, an old backup must not keep a replica from leading.
        let isAbandoned =
            !loop.remoteSettings.isEnabled && log.manifest?.isBackup == true
            && partition.logEnd >= log.restoredEnd
        partition.tier.update(
            isAbandoned ? nil : log, loop.image.remote.reupload(of: partition.key), on: loop.nodeID)
    }

    func trim(_ partition: Partition, to start: Offset) { retention.trim(partition, to: start) }

    func beginDeletion(in partition: Partition, before start: Offset) -> Bool {
        uploader.beginDeletion(in: partition, before: start)
    }

    func holdDeletion(in partition: Partition, until deadline: Instant) -> (() -> Bool)? {
        cut.holdDeletion(in: partition, until: deadline)
    }

    func backUp(_ topics: [String], until deadline: Instant, completion: @escaping ([String: String]) -> Void)
    {
        PointRequest(for: topics, until: deadline, loop: loop, controller: controller, completion: completion)
            .start()
    }

    func hasCheckedSegments(of partition: Partition) -> Bool { fileCheck.hasPassed(partition) }

    func readBatch(of partition: Partition, at offset: Offset, completion: @escaping ([UInt8]) -> Void) {
        guard let manifest = partition.tier.log?.manifest else { return completion([]) }
        loop.remote.run { objects throws(RemoteError) in
            try RemoteReader(RemoteIndex(partition.key, manifest, objects), bound: manifest.end)
                .batches(from: offset, maxBytes: 1).bytes
        } completion: {
            completion((try? $0.get()) ?? [])
        }
    }

    func localRetentionBlocked(in partition: Partition, upTo end: Offset) {
        guard partition.isLed, let config = topics[partition.topicID]?.config.log else { return }
        uploader.check(partition, dueEnd: end)
        retention.check(partition, config, includesLocal: true)
    }

    private func check() {
        nextCheck = loop.now.adding(milliseconds: loop.remoteSettings.taskIntervalMs)
        store.checkIfDue(mayEvict: topics.all.values.contains { $0.config.log.evictsUploadedRecords })
        sources.check()
        uploader.forgetFormerPartitions()
        var (tiered, downloading): ([Partition], [Partition]) = ([], [])
        var totals: (bytes: Int64, segments: Int64, lag: Int64) = (0, 0, 0)
        for topic in topics.all.values.filter({ $0.config.log.tiering != nil }).sorted(by: { $0.id < $1.id })
        {
            for case let partition? in topic.partitions {
                partition.tier.holdEviction(holdsEviction || uploader.hasLostObjects(of: partition))
                if partition.tier.needsTrim { loop.schedule.requestRetention(in: partition) }
                tiered.append(partition)
                uploader.advanceReupload(of: partition)
                if topic.config.log.tiering?.downloads == true { downloading.append(partition) }
                guard partition.isLed else { continue }
                uploader.followCleanupPolicy(of: partition, topic.config.log)
                uploader.check(partition)
                retention.check(partition, topic.config.log, includesLocal: false)
                let manifest = partition.tier.log?.manifest
                (totals.bytes, totals.segments) = (
                    totals.bytes + (manifest?.byteCount ?? 0), totals.segments + (manifest?.segmentCount ?? 0)
                )
                if topic.config.log.tiering?.uploads == true { totals.lag += partition.tier.lagBytes }
            }
        }
        loop.remote.storage.count { ($0.remoteBytes, $0.remoteSegments, $0.lagBytes) = totals }
        backfiller.check(tiered)
        fileCheck.check(downloading)
        guard loop.image.restorePointWriter == loop.nodeID, sources.areLocated else { return }
        leases.renewIfDue()
        if store.isVerified { leases.sendHeartbeatIfDue() }
        collector.startIfDue()
    }
}
