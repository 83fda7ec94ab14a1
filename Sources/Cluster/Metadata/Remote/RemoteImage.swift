import HashTreeCollections
package import Vocabulary

/// Tiered storage's part of the `ClusterImage`. A class, so that an image stays cheap to copy.
package final class RemoteImage: Equatable, Sendable {
    private let logs: TreeDictionary<TopicIDPartition, RemoteLogState>
    private let reuploads: TreeDictionary<TopicIDPartition, Reupload>
    package let schedule: RestoreSchedule
    package let sources: [RemoteSource]
    /// By series. The packs up to this metadata offset may hold deleted records, so every tail in them must be merged.
    package let erasedPacks: [Int64: Int64]
    private let deletions: TreeDictionary<TopicIDPartition, LogRemovals>
    private let defaultBackups: TreeSet<TopicID>

    init(
        logs: TreeDictionary<TopicIDPartition, RemoteLogState> = .init(),
        reuploads: TreeDictionary<TopicIDPartition, Reupload> = .init(),
        schedule: RestoreSchedule = RestoreSchedule(), sources: [RemoteSource] = [],
        erasedPacks: [Int64: Int64] = [:], deletions: TreeDictionary<TopicIDPartition, LogRemovals> = .init(),
        defaultBackups: TreeSet<TopicID> = .init()
    ) {
        self.defaultBackups = defaultBackups
        (self.erasedPacks, self.deletions) = (erasedPacks, deletions)
        (self.logs, self.reuploads, self.schedule, self.sources) = (logs, reuploads, schedule, sources)
    }

    @_optimize(none)
    package static func == (a: RemoteImage, b: RemoteImage) -> Bool {
        a.logs == b.logs && a.reuploads == b.reuploads && a.schedule == b.schedule && a.sources == b.sources
            && a.erasedPacks == b.erasedPacks && a.deletions == b.deletions
            && a.defaultBackups == b.defaultBackups
    }

    package subscript(key: TopicIDPartition) -> RemoteLogState? { logs.isEmpty ? nil : logs[key] }

    /// In any topic. From level 23 on.
    package func removals(_ key: TopicIDPartition) -> LogRemovals { deletions[key] ?? LogRemovals() }

    package var hasLogs: Bool { !logs.isEmpty }

    /// The topic has no `remote.storage.enable`, and is uploaded all the same. The controller records that, because it
    /// depends on configuration files, and all brokers and restore points must agree.
    package func isBackedUpByDefault(_ topic: TopicID) -> Bool { defaultBackups.contains(topic) }

    package func source(_ history: UUID128) -> RemoteSource? { sources.first { $0.history == history } }

    package var uploadedPartitions: [TopicIDPartition] {
        logs.compactMap { $1.manifest == nil ? nil : $0 }.sorted()
    }

    /// This history's packs that may hold records of the partition.
    package func packs(of key: TopicIDPartition) -> PackRange? {
        guard let manifest = self[key]?.manifest, source(manifest.name.history) == nil else { return nil }
        return manifest.packing.map { PackRange(series: $0.series, last: $0.newestPack) }
    }

    package func reupload(of key: TopicIDPartition) -> Reupload? { reuploads.isEmpty ? nil : reuploads[key] }

    package var reuploadingPartitions: [TopicIDPartition] { reuploads.keys.sorted() }

    var snapshotRecords: [MetadataRecord] {
        var records: [RemoteRecord] =
            logs.keys.sorted().map { .log($0, logs[$0]) } + sources.map { .source($0) }
        records += reuploadingPartitions.map { .reupload($0, reuploads[$0]) }
        records += deletions.sorted { $0.key < $1.key }.map { .removals($0, $1) }
        records += defaultBackups.sorted().map { .defaultBackup($0, isOn: true) }
        if schedule != RestoreSchedule() { records.append(.schedule(schedule)) }
        records += erasedPacks.sorted { $0.key < $1.key }.map {
            .erasedPacks(PackRange(series: $0, last: $1))
        }
        return records.map { .remote($0) }
    }

    func applying(_ record: RemoteRecord) -> RemoteImage {
        var (logs, reuploads, schedule, sources) = (logs, reuploads, schedule, sources)
        var (erased, deletions, backups) = (erasedPacks, deletions, defaultBackups)
        switch record {
        case .defaultBackup(let topic, let isOn):
            if isOn { backups.insert(topic) } else { backups.remove(topic) }
        case .losses: break
        case .removals(let key, let removals): deletions[key] = removals
        case .erasedPacks(let range): erased.add(range)
        case .log(let key, let state):
            // Tiering was turned off.
            if state?.manifest == nil, state?.start ?? 0 <= logs[key]?.start ?? 0 {
                erased.add(packs(of: key))
            }
            if let old = logs[key], let manifest = old.manifest,
                old.start != state?.start || manifest.byteCount > state?.manifest?.byteCount ?? 0
            {
                schedule.deletions += 1
            }
            logs[key] = state
        case .reupload(let key, let reupload): reuploads[key] = reupload
        case .schedule(let new): schedule = new
        case .source(let source): sources = sources.filter { $0.history != source.history } + [source]
        }
        return RemoteImage(
            logs: logs, reuploads: reuploads, schedule: schedule, sources: sources, erasedPacks: erased,
            deletions: deletions, defaultBackups: backups)
    }

    func removing(_ topic: TopicState) -> RemoteImage {
        if logs.isEmpty, deletions.isEmpty, defaultBackups.isEmpty, schedule == RestoreSchedule() {
            return self
        }
        var deletions: TreeDictionary<TopicIDPartition, LogRemovals> = deletions
        var (logs, reuploads, schedule, erased) = (logs, reuploads, schedule, erasedPacks)
        for index in 0...topic.partitionCount {
            let key = TopicIDPartition(topic: topic.id, partition: index)
            (logs[key], reuploads[key], deletions[key]) = (nil, nil, nil)
            erased.add(packs(of: key))
        }
        var backups: TreeSet<TopicID> = defaultBackups
        backups.remove(topic.id)
        // Without a bucket, there is no schedule.
        if hasLogs || !defaultBackups.isEmpty || schedule != RestoreSchedule() { schedule.deletions += 1 }
        return RemoteImage(
            logs: logs, reuploads: reuploads, schedule: schedule, sources: sources, erasedPacks: erased,
            deletions: deletions, defaultBackups: backups)
    }

    /// Fails the attempt in progress if the record invalidates its offsets, or removes a broker that it needs.
    func checkingAttempt(after record: MetadataRecord) -> RemoteImage {
        guard let phase = schedule.phase else { return self }
        let isCutting = phase.rawValue < RestoreSchedule.Phase.uploading.rawValue
        var schedule = schedule
        switch record {
        case .partitionCreated where isCutting: schedule.fail("a partition was created")
        case .partitionChanged(_, let change) where isCutting && change.leaderEpoch != nil:
            schedule.fail("a partition leader changed")
        case .brokerFenced(let id, _), .brokerUnregistered(let id, _):
            if isCutting || schedule.pending.contains(id) { schedule.fail("broker \(id) was fenced") }
        default: return self
        }
        return applying(.schedule(schedule))
    }

    /// For metadata that is older than the bucket, whose collections have deleted the manifests that it names.
    /// - Parameter point: the logs of the newest restore point, which has that name and id.
    package func records(
        catchingUpWith point: RemoteImage, name: String, id: Int64, of history: UUID128,
        where isTiered: (TopicIDPartition) -> Bool
    )
        -> [MetadataRecord]
    {
        var records: [RemoteRecord] = [.source(RemoteSource(history: history, url: nil, point: name))]
        for key in Set(uploadedPartitions + point.uploadedPartitions).sorted() where isTiered(key) {
            let own = logs[key] ?? RemoteLogState()
            let ownOffset = own.manifest?.metadataOffset(in: history) ?? -2
            guard var newer = point[key], let manifest = newer.manifest else {
                if ownOffset < id { records.append(.log(key, own.withoutManifest)) }
                continue
            }
            guard manifest.metadataOffset(in: history) > ownOffset else { continue }
            // A recovery keeps open transactions open.
            newer.restoredEnd = own.restoredEnd
            records.append(.log(key, newer.trimmed(to: own.start)))
        }
        return records.map { .remote($0) }
    }

    /// For a cluster that continues under a new history id, while the old one may still be running.
    package func records(leaving history: UUID128) -> [MetadataRecord] {
        if logs.isEmpty, schedule == RestoreSchedule() { return [] }
        var next = RestoreSchedule()
        next.restoring = schedule.restoring
        let left =
            sources.map { RemoteSource(history: $0.history, url: $0.url, point: $0.point) } + [
                RemoteSource(history: history, url: nil, point: schedule.newest?.name)
            ]
        return left.map { .remote(.source($0)) } + [.remote(.schedule(next))]
    }
}

extension [Int64: Int64] {
    fileprivate mutating func add(_ range: PackRange?) {
        if let range { self[range.series] = Swift.max(self[range.series] ?? -1, range.last) }
    }
}

extension ClusterImage {
    /// The broker that writes restore points and deletes unused objects.
    package var restorePointWriter: BrokerID? {
        let active = brokersByID.filter(\.isActive)
        return (active.first { demotions[$0.id] == nil && settings.lacks[$0.id] != .bucket } ?? active.first)?
            .id
    }
}

extension ClusterImage {
    package func isRestored(from history: UUID128) -> Bool {
        remote.schedule.restoring == nil && remote.source(history) != nil
    }

    /// Throws unless the cluster is empty, or its restore from `history` is unfinished.
    package func checkRestore(from history: UUID128) throws(MetadataError) {
        if remote.schedule.restoring == history { return }
        try checkNotRestoring()
        if isRestored(from: history) {
            throw MetadataError(
                .policyViolation,
                "The restore from history \(history) has completed. Another restore needs a new, empty cluster."
            )
        }
        if let source = remote.sources.last {
            throw MetadataError(
                .policyViolation,
                "The cluster already continues history \(source.history). A restore needs a new, empty cluster."
            )
        }
        guard let topic = topicsByName.first(where: { !$0.isInternal }) else { return }
        throw MetadataError(
            .policyViolation,
            "The cluster has topics, such as \(topic.name). A restore needs a new, empty cluster.")
    }

    package func checkNotRestoring() throws(MetadataError) {
        guard let history = remote.schedule.restoring else { return }
        throw MetadataError(
            .policyViolation,
            "The restore from history \(history) is unfinished. If it was interrupted, run 'needletail cluster restore' again."
        )
    }
}
