import BrokerRuntime
package import CommitLog
package import Metadata
package import Partitions
import Ports
import RemoteLog
import RemoteReads
package import Replicas
package import Vocabulary

/// Decides when the partitions that this broker leads upload, and records their manifests.
package final class LogUploader {
    /// Receives the remote log that ends at the offset, or why there will be none soon.
    package typealias CutCompletion = (Result<RemoteLogState, MetadataError>) -> Void

    private typealias Entry = UploadEntry

    private static let uploadsMax: Int = 64
    private static let backlogUploadsMax: Int = 16
    /// A restore point does not wait for a partition that has failed more often in a row.
    private static let cutFailuresMax: Int = 2

    private let loop: ControlEnvironment
    private let topics: HostedTopics
    private let controller: ControllerClient
    private let store: StoreMonitor
    private let budget: UploadBudget
    private let reuploads: ReuploadDriver
    private var random: SeededGenerator
    private var entries: [TopicIDPartition: Entry] = [:]
    private var queue: ArraySlice<Entry> = []
    private var backlogQueue: ArraySlice<Entry> = []
    private var merges: MergeQueue = MergeQueue()
    private var running: (count: Int, backlogs: Int) = (0, 0)
    private var failureLine: RepeatedLine = RepeatedLine()

    package init(
        loop: ControlEnvironment, topics: HostedTopics, controller: ControllerClient, store: StoreMonitor,
        seed: UInt64
    ) {
        (self.store, budget) = (store, UploadBudget(loop: loop))
        reuploads = ReuploadDriver(loop: loop, controller: controller)
        (self.loop, self.topics, self.controller, random) = (
            loop, topics, controller, SeededGenerator(seed: seed)
        )
    }

    package func check(_ partition: Partition, dueEnd: Offset = 0) {
        guard let entry = entry(for: partition) else { return }
        if entry.hold.isOverdue(at: loop.now) { releaseRetention(of: entry) }
        entry.dueEnd = max(
            entry.dueEnd, reuploads.isPending(for: partition) ? partition.highWatermark : dueEnd)
        if partition.tier.lagBytes == 0 {
            entry.dirtySince = nil
        } else {
            entry.dirtySince = entry.dirtySince ?? loop.now
        }
        // Restore points normally come first.
        if loop.now.milliseconds(since: entry.dirtySince ?? loop.now)
            >= loop.remoteSettings.uploadIntervalMs
        {
            (entry.dueEnd, entry.dirtySince) = (partition.highWatermark, nil)
        }
        entry.packs.observe(
            uploadedEnd: partition.tier.log?.end ?? 0, at: loop.now, tailMs: loop.packPolicy.tailMs)
        advance(entry)
        guard needsMerge(entry) else { return }
        merges.add(partition.key)
        startMerges()
    }

    /// A manifest is for one kind of log, and one of a log without compaction prevents that. So a default backup begins
    /// again, once the leader has all its records.
    package func followCleanupPolicy(of partition: Partition, _ config: LogConfig) {
        guard config.tiering?.isDefaultBackup == true, let manifest = partition.tier.log?.manifest,
            manifest.isBackup != config.cleanupCompact, !partition.tier.needsRemoteRecords,
            let epoch = partition.epochLed
        else { return }
        controller.submit(.remote(.restartBackup(partition.key, epoch, manifest: manifest.name))) { _ in }
    }

    package func noteDeletion(in partition: Partition) {
        entry(for: partition)?.packs.noteDeletion(at: loop.now)
    }

    /// For DeleteRecords. A mirror follows its source's retention with it, which must not cost the partition its packs.
    package func beginDeletion(in partition: Partition, before start: Offset) -> Bool {
        let log: RemoteLogState = partition.tier.log ?? RemoteLogState()
        guard start > max(log.start, entry(for: partition)?.packs.releasedEnd ?? 0) else {
            return log.manifest?.packing != nil
        }
        noteDeletion(in: partition)
        return false
    }

    /// For followers too.
    package func advanceReupload(of partition: Partition) { reuploads.advance(partition) }

    package func forgetFormerPartitions() {
        for key in entries.filter({ !isCurrent($1) }).keys.sorted() { remove(key) }
    }

    // MARK: - Restore points

    /// From the time of a point until the partition's upload for it ends.
    package func holdRetention(of partition: Partition) {
        guard let entry = entry(for: partition) else { return }
        entry.hold.begin(at: loop.now)
        if !entry.hold.isOverdue(at: loop.now) { partition.tier.holdRetention() }
    }

    /// Takes the partition's high watermark as its offset. Later compaction or retention could remove the values at that offset.
    /// - Returns: nil if the partition does not upload. `completion` is not called then.
    package func cut(_ partition: Partition, completion: @escaping CutCompletion) -> Offset? {
        guard let entry = entry(for: partition), uploads(partition) else { return nil }
        partition.tier.holdCompaction(true)
        holdRetention(of: partition)
        (entry.cut, entry.startAtCut) = ((partition.highWatermark, completion), Offset(.max))
        return entry.cut?.end
    }

    package func uploadCuts() {
        var due: [Entry] = []
        for key in entries.keys.sorted() {
            guard let entry = entries[key] else { continue }
            guard let cut = entry.cut else {
                releaseRetention(of: entry)
                continue
            }
            (entry.dueEnd, entry.dirtySince) = (max(entry.dueEnd, cut.end), nil)
            entry.startAtCut = entry.partition.tier.logStart
            due.append(entry)
        }
        pack(due)
        due.forEach(advance)
    }

    /// Starts the uploads that are small enough to share an object.
    private func pack(_ due: [Entry]) {
        let policy: PackPolicy = loop.packPolicy
        var members: [(entry: Entry, member: PackWriter.Member)] = due.compactMap { entry in
            packMember(for: entry, policy).map { (entry, $0) }
        }
        if members.count < loop.remote.storage.sizes.packedPartitionsMin {
            members.removeAll { $0.member.order.previous.manifest?.tail == nil }
        }
        for (entry, _) in members { (entry.isBusy, entry.lastManifest) = (true, nil) }
        PackWriter(loop: loop, controller: controller, store: store, budget: budget)
            .write(members.map(\.member), random: &random)
    }

    private func packMember(for entry: Entry, _ policy: PackPolicy) -> PackWriter.Member? {
        let (partition, log) = (entry.partition, entry.partition.tier.log ?? RemoteLogState())
        guard !entry.isBusy, isCurrent(entry), !reuploads.isPending(for: partition),
            entry.packs.allowsPacking(at: loop.now, tailMs: policy.tailMs),
            let config = topics[partition.topicID]?.config.log, policy.series(for: config) != nil,
            let reader = partition.reader, let end = entry.cut?.end,
            case let from = log.manifest?.end ?? max(log.start, reader.startOffset),
            reader.startOffset <= from,
            from < end || log.start >= log.manifest?.firstEnd ?? Offset(.max),
            case let byteCount = from < end ? max(1, reader.byteCount(from: from, bound: end)) : 0,
            let series = policy.series(extending: log, of: partition.topicID, by: byteCount, config),
            let order = order(for: entry, isBacklog: false)
        else { return nil }
        return PackWriter.Member(
            order: order, series: series, byteCount: byteCount,
            isWanted: { [unowned self] in entries[partition.key] === entry && isCurrent(entry) },
            completion: { [unowned self] in conclude(entry, $0) })
    }

    package func cancelCuts() {
        for (_, entry) in entries.sorted(by: { $0.key < $1.key }) {
            // A long upload is not started again.
            if entry.cut.take() != nil, entry.isBusy { entry.wasOvertaken = true }
            release(entry)
        }
    }

    private func endCut(of entry: Entry, _ result: Result<RemoteLogState, MetadataError>) {
        release(entry)
        entry.cut.take()?.completion(result)
    }

    private func release(_ entry: Entry) {
        entry.partition.tier.holdCompaction(entry.wasOvertaken)
        releaseRetention(of: entry)
    }

    private func releaseRetention(of entry: Entry) {
        let partition: Partition = entry.partition
        let hasWaited: Bool = partition.tier.releaseRetention()
        entry.hold.end(at: loop.now, hasDelayedRetention: hasWaited)
        guard hasWaited else { return }
        // The next regular check could meet the next restore point.
        loop.schedule.requestRetention(in: partition)
        loop.after(ms: 0) { [unowned loop] in loop.remoteTier?.localRetentionBlocked(in: partition, upTo: 0) }
    }

    // MARK: - Scheduling

    /// If not, a manifest only loses its deleted segments.
    private func uploads(_ partition: Partition) -> Bool {
        topics[partition.topicID]?.config.log.tiering?.uploads == true || reuploads.isPending(for: partition)
    }

    private func isCurrent(_ entry: Entry) -> Bool {
        entry.partition.epochLed == entry.epoch
            && topics[entry.partition.topicID]?.config.log.tiering != nil
            && (entry.cut == nil || uploads(entry.partition))
            && !loop.image.remote.schedule.isForked
    }

    private func entry(for partition: Partition) -> Entry? {
        if let known = entries[partition.key], isCurrent(known) { return known }
        remove(partition.key)
        let new = Entry(partition, epoch: partition.leaderEpoch)
        if isCurrent(new) { entries[partition.key] = new }
        return entries[partition.key]
    }

    private func remove(_ key: TopicIDPartition) {
        guard let entry = entries.removeValue(forKey: key) else { return }
        entry.wasOvertaken = false
        endCut(
            of: entry,
            .failure(
                MetadataError(
                    .notLeaderOrFollower, "the leader or the configuration of \(entry.partition.id) changed"))
        )
    }

    private func advance(_ entry: Entry) {
        let partition = entry.partition
        guard entries[partition.key] === entry else { return }
        guard isCurrent(entry), let reader = partition.reader else { return remove(partition.key) }
        let failCut = { [self] (reason: String) in
            let error = MetadataError(.kafkaStorageError, "\(partition.id) cannot be uploaded: \(reason)")
            endCut(of: entry, .failure(error))
        }
        if let obstacle = reuploads.obstacle(for: partition) { return failCut(obstacle) }
        if entry.failures.count > Self.cutFailuresMax { failCut(entry.failures.reason) }
        if entry.isBusy { return }
        let log = partition.tier.log ?? RemoteLogState()
        let uploaded = log.manifest?.end ?? max(log.start, reader.startOffset)
        let isOutdated: Bool = entry.isOutdated(log, reader, uploads: uploads(partition))
        if entry.cut != nil, partition.tier.logStart > entry.startAtCut,
            !Canary.trimsDuringRestorePoint.isChosen
        {
            failCut("its oldest records were deleted meanwhile")
        }
        if let cut = entry.cut, uploaded >= cut.end, !isOutdated { endCut(of: entry, .success(log)) }
        let end = uploads(partition) ? entry.cut?.end ?? partition.highWatermark : uploaded
        guard
            isOutdated || uploaded < min(entry.dueEnd, end)
                || reader.hasSegment(from: uploaded, to: end, loop.remote.storage.sizes)
        else {
            (entry.failures.count, entry.wasOvertaken) = (0, false)
            return partition.tier.holdCompaction(entry.cut != nil)
        }
        entry.isBusy = true
        if entry.isBacklog(upTo: end, segmentBytes: segmentBytes) {
            backlogQueue.append(entry)
        } else {
            queue.append(entry)
        }
        startUploads()
    }

    private func needsMerge(_ entry: Entry) -> Bool {
        guard let log = entry.partition.tier.log, log.manifest?.packing != nil, !entry.isBusy,
            loop.now >= entry.nextMerge, let config = topics[entry.partition.topicID]?.config.log
        else { return false }
        return loop.packPolicy.mustMerge(log, config)
    }

    /// A partition that is passed over returns with its next check.
    private func startMerges() {
        while let key = merges.next(bytesMax: segmentBytes / 2) {
            guard let entry = entries[key], isCurrent(entry), entry.cut == nil, !merges.isRunning(key),
                needsMerge(entry), var order = order(for: entry, isBacklog: true)
            else { continue }
            (entry.isBusy, order.isMerge) = (true, true)
            merges.begin(key, byteCount: Int(order.previous.manifest?.tail?.byteCount ?? 0))
            start(order, of: entry)
        }
    }

    /// A failed merge does not hold up the partition's restore points, which extend its tail meanwhile.
    private func finishMerge(_ entry: Entry, hadTail: Bool, _ error: RemoteError?) {
        merges.end(entry.partition.key)
        defer { startMerges() }
        // An application may delete records every few seconds, and each time leave a segment to rewrite.
        if !hadTail {
            entry.nextMerge = loop.now.adding(milliseconds: loop.remoteSettings.uploadIntervalMs)
        }
        guard let error, error.isDataLoss, entries[entry.partition.key] === entry else {
            return conclude(entry, error)
        }
        (entry.isBusy, entry.hasLostObjects) = (false, true)
        entry.nextMerge = loop.now.adding(milliseconds: loop.remoteSettings.uploadIntervalMs)
        if failureLine.occurred(at: loop.now) != nil {
            loop.log(
                .error,
                "Cannot merge packed records, so their packs stay in the bucket. Put the object back, or skip it with 'needletail topic trim'.",
                entry.partition.id.logFields + [("reason", "\(error)")])
        }
        advance(entry)
    }

    private var segmentBytes: Int { loop.uploadSizes.segmentBytes }

    private func startUploads() {
        while running.count < Self.uploadsMax {
            let isBacklog = queue.isEmpty
            guard
                let entry = queue.popFirst()
                    ?? (running.backlogs < Self.backlogUploadsMax ? backlogQueue.popFirst() : nil)
            else { return }
            guard let order = order(for: entry, isBacklog: isBacklog) else {
                retry(entry, afterMs: loop.remoteSettings.backoffMs(afterFailures: 2))
                continue
            }
            running = (running.count + 1, running.backlogs + (isBacklog ? 1 : 0))
            start(order, of: entry)
        }
    }

    private func start(_ order: UploadSource.Order, of entry: Entry) {
        let (version, lastManifest) = (
            (order.reader.cutCount, order.reader.startOffset), entry.lastManifest.take()
        )
        let source = UploadSource(order)
        Upload(
            source, loop: loop, budget: budget, store: store,
            isWanted: { [unowned self] in entries[order.partition] === entry && isCurrent(entry) }
        ) { [unowned self] result in
            switch result {
            case .failure(let error): finish(entry, of: order, error)
            case .success:
                let state: RemoteLogState = source.result ?? order.previous
                commit(state, from: source, of: entry) {
                    (entry.compared, entry.lastManifest) = (
                        version, state == order.previous ? lastManifest : state.manifest?.name
                    )
                }
            }
        }.advance()
    }

    private func order(for entry: Entry, isBacklog: Bool) -> UploadSource.Order? {
        guard reuploads.obstacle(for: entry.partition) == nil,
            let config = topics[entry.partition.topicID]?.config.log
        else { return nil }
        return entry.order(config, uploads: uploads(entry.partition), isBacklog: isBacklog, on: loop, &random)
    }

    private func commit(
        _ state: RemoteLogState, from source: UploadSource, of entry: Entry, committed: @escaping () -> Void
    ) {
        let (order, marker) = (source.order, loop.image.remote.schedule.marker)
        if state == order.previous {
            committed()
            return finish(entry, of: order, nil)
        }
        let state = order.recorded(state)
        controller.submit(
            .remote(.commit(order.partition, entry.epoch, previous: order.previous.manifest?.name, state))
        ) { [unowned self] outcome in
            // The objects need no second upload when the quorum returns.
            if outcome.error?.code == .notController, entries[order.partition] === entry, isCurrent(entry) {
                return loop.after(ms: loop.remoteSettings.backoffMs(afterFailures: 2)) { [unowned self] in
                    guard loop.image.remote.schedule.marker == marker else {
                        return finish(entry, of: order, .local(.stale))
                    }
                    commit(state, from: source, of: entry, committed: committed)
                }
            }
            if let error = outcome.error {
                return finish(entry, of: order, .local(.unfitting(error.message)))
            }
            if let lost = source.lost {
                loop.log(
                    .error,
                    "Records are in neither the local log nor the manifest. Reads of them fail until retention or 'needletail topic trim' passes them.",
                    entry.partition.id.logFields + [
                        ("from.offset", "\(lost.lowerBound)"), ("to.offset", "\(lost.upperBound)"),
                    ])
            }
            committed()
            finish(entry, of: order, nil)
        }
    }

    private func finish(_ entry: Entry, of order: UploadSource.Order, _ error: RemoteError?) {
        if order.isMerge { return finishMerge(entry, hadTail: order.previous.manifest?.tail != nil, error) }
        running = (running.count - 1, running.backlogs - (order.isBacklog ? 1 : 0))
        conclude(entry, error)
        startUploads()
    }

    private func conclude(_ entry: Entry, _ error: RemoteError?) {
        guard entries[entry.partition.key] === entry else { return }
        if case .local(.stale)? = error { entry.wasOvertaken = true } else { entry.wasOvertaken = false }
        entry.partition.tier.holdCompaction(entry.wasOvertaken || entry.cut != nil)
        guard let error else {
            (entry.failures.count, entry.isBusy, entry.hasLostObjects) = (0, false, false)
            return advance(entry)
        }
        entry.failures = (entry.failures.count + 1, "\(error)")
        if error.isDataLoss { entry.hasLostObjects = true }
        if case .local(.corrupted(_, let offset, _, _)) = error {
            loop.post(.control(ReplicaFault.suspected(entry.partition, from: offset)))
        }
        if entry.failures.count > 1, let count = failureLine.occurred(at: loop.now) {
            loop.log(
                error.isDataLoss ? .error : .warning,
                "Cannot upload to the object store; the records stay on local disks.",
                entry.partition.id.logFields + [("reason", "\(error)"), ("failures", "\(count)")])
        }
        advance(entry)
        retry(entry, afterMs: loop.remoteSettings.backoffMs(afterFailures: entry.failures.count))
    }

    /// A bucket that is an older copy of itself has the marker, but not all that the metadata lists.
    package func hasLostObjects(of partition: Partition) -> Bool {
        entries[partition.key]?.hasLostObjects == true
    }

    private func retry(_ entry: Entry, afterMs: Int64) {
        loop.after(ms: afterMs) { [unowned self] in
            entry.isBusy = false
            advance(entry)
        }
    }
}
