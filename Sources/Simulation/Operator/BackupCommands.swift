import Admin
import BackupAdmin
import Client
import Configuration
import CoreProperties
import HashTreeCollections
import Messages
import Metadata
import Partitions
import PlacementAdmin
import Records
import RemoteLog
import Vocabulary

/// The operator's commands on restore points and tiering. One that dies is run again later, as its help says.
final class BackupCommands {
    static let copyName: String = "shared.restored"

    private unowned let cluster: Cluster
    /// The topic that is being restored under `copyName`.
    private var restoring: (topic: String, timeMs: Int64?)?
    /// Its restore has begun, or is complete.
    private var copy: (point: RestorePoints.Point, behind: Set<TopicPartition>, isComplete: Bool)?
    private var disabling: String?
    private var hasLostBucket: Bool = false

    private var world: World { cluster.world }
    private var logs: [RecordLedger] { cluster.topics?.logs ?? [] }

    init(cluster: Cluster) { self.cluster = cluster }

    func bucketWasLost() { hasLostBucket = true }

    private var isAvailable: Bool { cluster.store != nil && cluster.newestImage?.metadataVersion == .latest }

    /// Call after the faults have healed.
    func finish() {
        cluster.require("tiering can be turned off with a download", withinMs: 90_000) {
            _ = disableTiering(until: world.now.adding(milliseconds: 5000))
            return disabling == nil ? nil : cluster.standing
        }
        cluster.require("a topic can be restored", withinMs: 90_000) {
            if restoring != nil, copy?.isComplete != true, !hasLostBucket {
                _ = restoreTopic(until: .distantFuture)
            }
            return restoring == nil || copy?.isComplete == true || hasLostBucket ? nil : cluster.standing
        }
        guard copy != nil else { return }
        if copy?.isComplete == true { checkCopy() }
        let client = BlockingClient(cluster: cluster)
        cluster.require("tiered topics can be deleted") {
            _ = client.call(AdminRequests.deleteTopics([Self.copyName], timeoutMs: 1000), version: 5)
            return cluster.state(of: Self.copyName) == nil ? nil : cluster.standing
        }
        // They would keep the point for hours: the release may have been lost.
        cluster.run(forMs: 10_000) { cluster.store?.hasLateRequests == false }
        cluster.store?.bucket.remove {
            $0.split(separator: "/").contains("leases")
                && $0.firstRange(of: "\(cluster.history ?? .zero)/") != nil
        }
    }

    // MARK: - Verifying

    func verifyPoint() -> Bool {
        guard isAvailable, let store = cluster.store else { return false }
        let damage = CommandSession.run(in: cluster, diesAt: world.anyCommandDeath()) { session in
            var verification = try PointVerification(RestorePoints(session), at: nil)
            try verification.run { _ in }
            return verification.damage
        }
        let mayBeDamaged =
            hasLostBucket
            || store.options.faults.contains {
                [.corruptRead, .corruptObjects, .missingObjects].contains($0)
            }
        if let first = damage?.first, !mayBeDamaged {
            world.fail("an intact restore point passes its verification", "\(first)")
        }
        return damage != nil
    }

    // MARK: - Restoring a topic

    func restoreTopic() -> Bool {
        guard isAvailable, copy?.isComplete != true, !hasLostBucket else { return false }
        if restoring == nil {
            let candidates = logs.filter {
                $0.exists && $0.tieredSinceMs == 0 && !$0.spec.isRecreated && !$0.spec.isUnclean
            }
            guard let log = candidates.randomElement(using: &world.workload) else { return false }
            restoring = (
                log.topicName,
                world.workload.once(in: 2) ? nil : world.wallClockMs - Int64(world.random(0...4000))
            )
        }
        return restoreTopic(until: world.anyCommandDeath())
    }

    private func restoreTopic(until death: Instant) -> Bool {
        guard let (topic, timeMs) = restoring, let url = cluster.store?.options.url else { return false }
        let configs = cluster.newestImage?.config(.topic(Self.copyName))
        if configs?[MirrorConfig.promoted] != nil {
            copy?.isComplete = true
            return true
        }
        _ = CommandSession.run(in: cluster, diesAt: death) { session in
            do {
                var restore = try TopicRestore(
                    of: topic, as: Self.copyName, at: copy == nil ? timeMs : nil, from: RestorePoints(session)
                )
                restore.configs = [
                    ("retention.ms", "-1"), ("retention.bytes", "-1"), ("min.compaction.lag.ms", "86400000"),
                    ("max.compaction.lag.ms", "\(Int64.max)"),
                ]
                _ = try restore.includeSchemas() + restore.includePositions()
                let behind =
                    cluster.storedPoint(restore.point.name, of: restore.point.history, at: url)?.behind ?? [:]
                copy = (restore.point, Set(behind.keys), false)
                try restore.run { _ in
                } didSkip: { _ in
                }
                copy?.isComplete = true
            } catch ClientError.broker(let code, _)
                where (code == .resourceNotFound || code == .policyViolation)
                && cluster.state(of: Self.copyName) == nil
            {
                // There is no point of that time, or it has expired.
                restoring = nil
            }
        }
        return true
    }

    private func checkCopy() {
        guard let (point, behind, _) = copy, let topic = point.topics.first else { return }
        let (scanner, pointMs) = (
            LogScanner(cluster: cluster), point.timestamp - cluster.pastSkewsMs.upperBound
        )
        let partitions = logs.filter { $0.topicName == topic.name && $0.partition < topic.partitions.count }
            .map { log in
                (
                    log: log,
                    restored: scanner.scan(
                        log, in: Self.copyName, reaching: topic.partitions[Int(log.partition)].endOffset)
                )
            }
        let covered = partitions.filter { $0.log.tieredSinceMs == 0 }
        let checker = RestoreChecker(covered, pointMs: pointMs, behind: behind)
        world.check("the restored topic \(topic.name)") { () throws(Violation) in
            try checker.checkRecords()
            if let committer = cluster.topics?.committer,
                covered.contains(where: { $0.log === committer.log })
            {
                let position = committer.position(
                    in: cluster, BlockingClient(cluster: cluster), of: Self.copyName)
                try checker.check(position: position, of: committer)
            }
        }
    }

    // MARK: - The default for tiering

    /// Ends a run, because it also tiers the topics that the ledger takes for local.
    func coverTopicsByDefault() {
        guard isAvailable else { return }
        let (name, admin) = ("local", TopicAdmin(cluster: cluster, replicas: 1...3))
        let place = TopicPartition(topic: name, partition: 0)
        func requireStatus(namesTopic: Bool) {
            cluster.require("status names the topics without a backup", everyMs: 500) {
                let coverage = CommandSession.run(in: cluster) { try StatusSurvey($0).facts.backupCoverage }
                return coverage??.uncoveredTopics.contains(name) == namesTopic ? nil : cluster.standing
            }
        }
        CommandSession.require("a topic takes writes", in: cluster) { session in
            _ = try session.call(admin.creation(of: name, partitions: 1, configs: []))
            var builder = BatchBuilder()
            builder.append(timestamp: world.wallClockMs, key: nil, value: [1])
            let request = ProduceRequest(topic: name, batches: [(0, builder.finish())], timeoutMs: 1000)
            try session.refresh(topics: [name])
            guard case let leader = session.leader(of: place), leader != .none else {
                throw ClientError.timedOut
            }
            let response = try session.call(request, to: .broker(leader), versionMax: 12)
            try ClientError.check(response.responses[0].partitionResponses[0].errorCode)
        }
        requireStatus(namesTopic: true)
        for value in ["true", "false"] {
            let change = AdminRequests.alterConfigs(
                AdminRequests.brokerResource, "", set: [(NodeProperties.tiersByDefault.name, value)],
                delete: [])
            CommandSession.require("the default for tiering can be set", in: cluster) { try $0.alter(change) }
        }
        requireStatus(namesTopic: false)
        CommandSession.require("a topic that status does not name is backed up", in: cluster) {
            try RestorePoints($0).find(at: nil, topic: name)
        }
    }

    // MARK: - Turning tiering off

    func disableTiering() -> Bool {
        guard isAvailable, let topicOperator = cluster.topics?.topicOperator else { return false }
        if disabling == nil {
            let candidates = logs.filter {
                $0.exists && $0.spec.switchesTiering && $0.tieredSinceMs != nil
                    && !topicOperator.isSwitchingTiering(of: $0.topicName)
            }
            guard let name = candidates.randomElement(using: &world.workload)?.topicName else { return false }
            disabling = name
            topicOperator.setSwitchingTiering(of: name, true)
            // The ledger permits no loss.
            for log in logs where log.topicName == name { log.tieredSinceMs = nil }
        }
        return disableTiering(until: world.anyCommandDeath())
    }

    private func disableTiering(until death: Instant) -> Bool {
        guard let name = disabling else { return false }
        let isDone: Void? = CommandSession.run(in: cluster, diesAt: death) { session in
            let exit = TieringExit(of: name, session)
            if try exit.isTiered { try exit.run { _ in try session.pause() } }
        }
        // A broker with older metadata may not know yet that tiering was turned on.
        guard isDone != nil,
            cluster.leader?.topology.map({ $0.image.isTiered(name) }) == false
        else { return true }
        disabling = nil
        cluster.topics?.topicOperator.setSwitchingTiering(of: name, false)
        for log in logs where log.topicName == name && cluster.store?.bucket.isLost == false {
            cluster.limitGivenUpRecords(of: log)
        }
        return true
    }
}
