import Coordination
import HashTreeCollections
import Metadata
import RemoteLog
package import Vocabulary
import ZnodeArchive

/// What a restore point brings to this cluster, and in which order.
package struct RestorePlan {
    package struct Topic {
        package let name: String
        package let partitions: Int32
        package let replicationFactor: Int
        package let remoteBytes: Int64
        package let hasRecords: Bool
    }

    private static let recordsPerStep: Int = 2000
    /// Beyond the ids that the original gave out after the point, and beyond the blocks that this cluster's brokers hold.
    private static let producerIDMargin: Int64 = 1 << 33

    package let clusterID: String
    package let history: UUID128
    package let time: Timestamp
    package private(set) var topics: [Topic] = []
    package private(set) var counts: (users: Int, acls: Int, quotas: Int, znodes: Int) = (0, 0, 0, 0)
    package internal(set) var warnings: [String] = []
    /// The topics that return without some or all of their records, or that retention empties at once.
    private(set) var incompleteTopics: [String] = []
    /// The first reserves the cluster. The last has the ACLs, which could otherwise keep an operator from resuming.
    private(set) var steps: [[MetadataRecord]] = [[]]
    private(set) var znodeSteps: [ImportStep] = []

    init(
        _ stored: StoredPoint, into target: EffectiveConfigs, znodes: (Coordination, zxid: Int64),
        now: Timestamp, keepsExpired: Bool
    ) throws {
        let (point, expired) = (stored.point, stored.topicsWithExpiredRecords(at: now))
        var image = stored.image
        // A resumed restore keeps the configs of the topics that it has created, and so its earlier choice.
        let created = image.topicsByName.filter {
            target.image.remote.schedule.restoring == stored.history && target.image.topic($0.id) != nil
        }.map(\.name)
        for resource in created.map({ ConfigResource.topic($0) }) {
            for (name, value) in target.image.config(resource) {
                image.replay(.configSet(resource, name: name, value: value), at: image.lastOffset + 1)
            }
        }
        let expiredNames = Set(expired)
        let keepsExpired =
            keepsExpired || expired.contains { image.config(.topic($0))["retention.ms"] == "-1" }
        for name in expired where keepsExpired {
            image.replay(
                .configSet(.topic(name), name: "retention.ms", value: "-1"), at: image.lastOffset + 1)
        }
        (clusterID, history, time, warnings) = (
            point.clusterID, stored.history, point.time, stored.warnings()
        )
        if let warning = point.purgeWarning(stored.image) { warnings.append(warning) }
        if case let names = expired.joined(separator: ", "), !names.isEmpty {
            warnings.append(
                keepsExpired
                    ? "retention.ms is set to -1 on \(names)."
                    : "Records of \(names) are past their retention.ms, and are deleted right after the restore, unless a queue holds them. A restore with --keep-expired keeps them."
            )
        }
        if case let names = stored.oversizedTopics.joined(separator: ", "), !names.isEmpty {
            warnings.append(
                "The oldest records of \(names) are beyond their retention.bytes, and are deleted right after the restore. 'topic restore --config retention.bytes=-1' keeps them."
            )
        }
        add(stored.sources.map { .remote(.source($0)) })
        add([
            .producerIDsAllocated(
                to: .none, epoch: -1,
                next: max(image.nextProducerID, target.image.nextProducerID) + Self.producerIDMargin)
        ])
        var (users, acls) = (Set<ExactText>(), [MetadataRecord]())
        var defaults = target.image
        for record in point.records {
            switch record {
            case .configSet(let resource, _, _) where resource.kind != .topic:
                defaults.replay(record, at: defaults.lastOffset + 1)
            case .scramCredentialSet(let entry): users.insert(entry.user.exact)
            case .clientQuotaSet: counts.quotas += 1
            case .aclCreated:
                acls.append(record)
                continue
            default: continue
            }
            add([record])
        }
        let configs = target.with(defaults)
        let pinned = stored.defaults(differingFrom: configs)
        warnings += pinned.map {
            "The original's default \($0)=\($1) differs from this cluster's, and is set on the topics that used it."
        }
        // Coordinators drop the positions in topics that do not exist yet.
        let all = image.topicsByName.filter { $0.name != TopicName.transactionState }
        let emptied: Set<String> =
            keepsExpired ? [] : Set(stored.topicsWithExpiredRecords(at: now, all: true))
        incompleteTopics = all.filter { emptied.contains($0.name) || stored.lacksRecords(of: $0) }.map(\.name)
        // Those with expired records go first, so that they show that choice after an interruption.
        let first = all.filter { expiredNames.contains($0.name) }
        let others = all.filter { !$0.isInternal && !expiredNames.contains($0.name) }
        for topic in first + others + all.filter(\.isInternal).reversed() {
            add(topic, of: image, pinned: pinned, brokerCount: target.image.brokers.count)
        }
        steps.append([])
        for acl in acls { add([acl]) }
        (counts.users, counts.acls) = (users.count, acls.count)
        try addZnodes(of: point, to: znodes.0, zxid: znodes.zxid)
    }

    private mutating func add(_ records: [MetadataRecord]) {
        if steps[steps.count - 1].count >= Self.recordsPerStep { steps.append([]) }
        steps[steps.count - 1] += records
    }

    private mutating func add(
        _ topic: TopicState, of image: ClusterImage, pinned: [(String, String)], brokerCount: Int
    ) {
        var configs = image.config(.topic(topic.name))
        for (name, value) in pinned where configs[name] == nil { configs[name] = value }
        var records: [MetadataRecord] = [.topicCreated(topic.id, name: topic.name, at: topic.created)]
        records += configs.sorted { $0.key < $1.key }.map {
            .configSet(.topic(topic.name), name: $0.key, value: $0.value)
        }
        let target: Int16? = image.replicaTargets[topic.id]
        if let target { records.append(.replicaTargetSet(topic.id, target)) }
        if image.remote.isBackedUpByDefault(topic.id) {
            records.append(.remote(.defaultBackup(topic.id, isOn: true)))
        }
        var hasUnknownEnd = false
        var (bytes, skipped, factor) = (Int64(0), Int64(0), 0)
        for (index, state) in image.partitions(of: topic).enumerated() {
            let key = TopicIDPartition(topic: topic.id, partition: Int32(index))
            if let log = image.remote[key] {
                records.append(.remote(.log(key, log)))
                bytes += log.manifest?.byteCount ?? 0
                if log.manifest == nil, log.start.value >= RestorePoint.unknownEnd { hasUnknownEnd = true }
                if configs["remote.log.copy.disable"] != nil {
                    skipped += log.skippedOffsets
                }
            }
            records.append(.partitionCreated(key, state))
            if case let removals = image.remote.removals(key), removals != LogRemovals() {
                records.append(.remote(.removals(key, removals)))
            }
            factor = max(factor, state.replicas.count)
            // Groups are located by the partition count, so an internal topic appears at once.
            if !topic.isInternal { add(exchange(&records, with: [])) }
        }
        add(records)
        if hasUnknownEnd {
            warnings.append(
                "Partitions of \(topic.name) were offline, and continue at an offset far beyond their old end."
            )
        }
        if skipped > 0 {
            warnings.append(StoredPoint.warning(ofSkipped: skipped, in: topic.name))
        }
        warnings += StoredPoint.warnings(ofEmptyPartitionsIn: topic, image)
        let lowered =
            "Replication factors are lowered to \(brokerCount), the number of registered brokers, until more join."
        if factor > brokerCount, !warnings.contains(lowered) { warnings.append(lowered) }
        topics.append(
            Topic(
                name: topic.name, partitions: topic.partitionCount,
                replicationFactor: min(max(factor, Int(target ?? 0)), brokerCount), remoteBytes: bytes,
                hasRecords: image.isTiered(topic.name)))
    }

    private mutating func addZnodes(of point: RestorePoint, to coordination: Coordination, zxid: Int64) throws
    {
        var (target, export, isComplete) = (TargetTree(), TreeExport(coordination, zxid: zxid), false)
        while !isComplete {
            let page = export.next(for: Caller.cluster(through: .none).identities)
            target.add(page)
            isComplete = page.isLast
        }
        let plan = try ImportPlan(.exported(point.znodes, at: point.zxid), into: target)
        counts.znodes = plan.additions.count
        if let first = plan.collisions.first {
            warnings.append(
                "This cluster keeps its own version of \(plan.skippedCount) znodes, such as \(first.path).")
        }
        if plan.changesNothing { return }
        try plan.forEachStep { znodeSteps.append($0) }
        znodeSteps.append(plan.publication)
    }
}
