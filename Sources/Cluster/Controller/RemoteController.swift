import HashTreeCollections
import Metadata
import Vocabulary

/// Decides the commands of tiered storage.
struct RemoteController {
    let controller: Controller

    private var image: ClusterImage { controller.image }

    @_optimize(none)
    func decide(_ command: RemoteCommand, at now: Timestamp) throws(MetadataError) -> [MetadataRecord] {
        var schedule = image.remote.schedule
        switch command {
        case .commit(let key, let epoch, let previous, let state):
            let next: RemoteLogState = try commit(state, after: previous, to: try log(key, ledIn: epoch))
            return [.remote(.log(key, next))]
        case .trim(let key, let epoch, let start):
            let old = try log(key, ledIn: epoch)
            guard start > old.start else { return [] }
            // After a reset of the bucket, a leader also gives up the records that no replica has.
            let isLoss: Bool = old.manifest == nil && image.remote.reupload(of: key) != nil
            return (isLoss ? [] : add(LogRemovals(deletedUpTo: start), to: key))
                + erase(image.remote.packs(of: key)) + [
                    .remote(.log(key, old.trimmed(to: start)))
                ]
        case .expire(let key, let epoch, let start):
            let old = try log(key, ledIn: epoch)
            return start > old.start
                ? add(LogRemovals(deletedUpTo: start), to: key) + [.remote(.log(key, old.trimmed(to: start)))]
                : []
        case .commitPack(let series, let offset, let uploads):
            return try commit(uploads, in: PackRange(series: series, last: offset))
        case .restore(let history, let records, let isLast):
            return try RestoreController(controller: controller).restore(
                records, from: history, isLast: isLast)
        case .ownSources:
            schedule.deletions += 1
            return [.remote(.schedule(schedule))]
                + image.remote.sources.map {
                    var source = $0
                    source.isOwned = true
                    return .remote(.source(source))
                }
        case .markStore(let marker): schedule.marker = schedule.marker ?? marker
        case .resetStore(let marker):
            guard schedule.marker == marker else { return [] }
            schedule.fail("the bucket was reset")
            (schedule.marker, schedule.isCollected) = (nil, true)
            return [.remote(.schedule(schedule))] + image.remote.uploadedPartitions.flatMap(forgetManifest)
        case .reportStart(let key, let broker, let start):
            guard var reupload = image.remote.reupload(of: key), reupload.starts[broker] != start,
                reupload.starts[broker] ?? start < start
                    || image.partitions[key]?.isr.contains(broker) == true
            else { return [] }
            reupload.starts[broker] = start
            return [.remote(.reupload(key, reupload))]
        case .electHolder(let key, let epoch):
            _ = try log(key, ledIn: epoch)
            return electHolder(of: key)
        case .finishReupload(let key, let epoch, let manifest):
            // The bucket may have been reset again.
            let isCurrent = try log(key, ledIn: epoch).manifest?.name == manifest
            return isCurrent && image.remote.reupload(of: key) != nil ? [.remote(.reupload(key, nil))] : []
        case .reportRemovals(let reports): return reports.flatMap { add($0.removals, to: $0.key) }
        case .restartBackup(let key, let epoch, let manifest):
            let old = try log(key, ledIn: epoch)
            guard old.manifest?.name == manifest, image.remote.isBackedUpByDefault(key.topic),
                image.remote.reupload(of: key) == nil
            else { return [] }
            return [.remote(.log(key, old.withoutManifest))]
        case .requestPoint:
            if schedule.phase == nil, !schedule.isForked { schedule.fail(RestoreSchedule.requested) }
        case .beginPoint(let nonce):
            guard schedule.phase == nil, schedule.restoring == nil, !schedule.isForked else { return [] }
            // A point fails if its topics change meanwhile, so the writer's next attempt begins it.
            let backups = DefaultBackups(controller.configs).records(for: image.topicsByName)
            guard backups.isEmpty else { return backups }
            begin(&schedule, nonce: nonce, at: now)
        case .completePhase(let id, let phase, let broker, let part):
            guard schedule.attempt?.id == id, schedule.phase == phase, phase != .writing,
                schedule.pending.contains(broker)
            else { return [] }
            schedule.pending.removeAll { $0 == broker }
            if let part { schedule.attempt?.parts.append(part) }
            if schedule.pending.isEmpty {
                enter(RestoreSchedule.Phase(rawValue: phase.rawValue + 1), &schedule)
            }
        case .failPoint(let id, let reason, let isForked):
            guard schedule.attempt?.id == id, schedule.phase != nil || isForked else { return [] }
            schedule.fail(reason)
            schedule.isForked = schedule.isForked || isForked
        case .finishPoint(let id, let digest, let shortfall):
            guard var point = schedule.attempt, point.id == id, schedule.phase == .writing else { return [] }
            if let digest {
                point.digest = digest
                let (completeID, completeTime) = (schedule.completeID, schedule.completeTime ?? 0)
                schedule.partial = shortfall.map {
                    .init(shortfall: $0, completeID: completeID, completeTime: completeTime)
                }
                (schedule.newest, schedule.isCollected) = (point, false)
            }
            schedule.unconfirmed = []
            schedule.newest?.time = point.time
            (schedule.attempt, schedule.phase, schedule.pending, schedule.problem) = (nil, nil, [], nil)
        case .collected(let id): if schedule.newest?.id == id { schedule.isCollected = true }
        }
        return schedule == image.remote.schedule ? [] : [.remote(.schedule(schedule))]
    }

    private func log(_ key: TopicIDPartition, ledIn epoch: LeaderEpoch) throws(MetadataError)
        -> RemoteLogState
    {
        guard let topic = image.topics[key.topic], let state = image.partitions[key] else {
            throw MetadataError(.unknownTopicOrPartition, "The topic was deleted.")
        }
        guard state.leaderEpoch == epoch || Canary.acceptsDeposedUploads.isChosen else {
            throw MetadataError(.notLeaderOrFollower, "The partition's leader has changed.")
        }
        guard image.isTiered(topic.name) else {
            throw MetadataError(.notLeaderOrFollower, "Tiered storage was turned off for the topic.")
        }
        return image.remote[key] ?? RemoteLogState()
    }

    /// A restored manifest in another store stays.
    private func forgetManifest(of key: TopicIDPartition) -> [MetadataRecord] {
        guard let log = image.remote[key], let manifest = log.manifest,
            image.remote.source(manifest.name.history)?.url == nil
        else { return [] }
        let forgotten = MetadataRecord.remote(.log(key, log.withoutManifest))
        guard !manifest.isBackup, let state = image.partitions[key],
            let topic = image.topics[key.topic],
            state.replicas.count > 1 || controller.configs.topicSettings(topic.name).isRemoteCopyDisabled
        else { return [forgotten] }
        let earlier = image.remote.reupload(of: key)
        let reupload = Reupload(
            replicas: state.replicas.filter {
                state.isr.contains($0) || state.leader == .none && image.brokers[$0] != nil
                    || earlier?.starts[$0] != nil
            }, end: max(manifest.end, earlier?.end ?? 0))
        var draft = Draft(image)
        // The leader has the oldest records, so a move in progress must not remove it.
        if state.removing.contains(state.leader) {
            var (next, rules) = (state, Controller.RulesByTopic(controller.configs, restartedUnclean: nil))
            next.adding.removeAll { $0 == state.leader }
            next.moveBack()
            controller.settle(key, state, to: next, rules[key.topic], in: &draft)
        }
        return draft.records + [.remote(.reupload(key, reupload)), forgotten]
    }

    /// A full disk is no obstacle, because only the upload can free it.
    private func electHolder(of key: TopicIDPartition) -> [MetadataRecord] {
        guard let holders = image.reuploadHolders(of: key)?.brokers, let state = image.partitions[key],
            !holders.contains(state.leader)
        else { return [] }
        let next = zip(state.replicas, state.directories).first { id, directory in
            holders.contains(id) && state.isr.contains(id)
                && image.brokers[id]?.holdsReplicas(in: directory) == true
                && image.demotions[id]?.coversLeaders(in: directory) != true
        }
        var rules = Controller.RulesByTopic(controller.configs, restartedUnclean: nil)
        guard let next,
            let change = PartitionChange(from: state, to: state.handingOver(to: next.0, rules[key.topic]))
        else {
            return []
        }
        return [.partitionChanged(key, change)]
    }

    private func commit(_ state: RemoteLogState, after previous: ObjectName?, to old: RemoteLogState)
        throws(MetadataError) -> RemoteLogState
    {
        // The objects of a first upload may have been collected if a complete restore point lacks them.
        let isLate =
            previous == nil
            && state.manifest?.name.metadataOffset ?? .max < image.remote.schedule.completeID
        guard old.manifest?.name == previous && !isLate || Canary.acceptsDeposedUploads.isChosen,
            !image.remote.schedule.isForked
        else {
            throw MetadataError(.invalidUpdateVersion, "The remote log has changed during the upload.")
        }
        var next = state.trimmed(to: old.start)
        next.restoredEnd = old.restoredEnd
        return next
    }

    private func commit(_ uploads: [PackedUpload], in pack: PackRange) throws(MetadataError)
        -> [MetadataRecord]
    {
        // A pack that a restore point has passed over may be collected.
        guard pack.last >= (image.remote.schedule.attempt ?? image.remote.schedule.newest)?.id ?? 0 else {
            throw MetadataError(.invalidUpdateVersion, "Another restore point has begun during the upload.")
        }
        var (logs, erased): ([(key: TopicIDPartition, log: RemoteLogState)], [PackRange]) = ([], [])
        for upload in uploads {
            guard let old = try? log(upload.key, ledIn: upload.epoch),
                let next = try? commit(upload.state, after: upload.previous, to: old)
            else {
                erased.append(pack)
                continue
            }
            if old.start > upload.state.start { erased.append(pack) }
            // A later deletion would miss the packs of the former series.
            if let former = image.remote.packs(of: upload.key), former.series != pack.series {
                erased.append(former)
            }
            logs.append((upload.key, next))
        }
        let ranges: [PackRange] = Set(erased).sorted { ($0.series, $0.last) < ($1.series, $1.last) }
        return logs.isEmpty
            ? [] : ranges.flatMap(erase) + logs.map { .remote(.log($0, $1)) }
    }

    private func add(_ removals: LogRemovals, to key: TopicIDPartition) -> [MetadataRecord] {
        let old: LogRemovals = image.remote.removals(key)
        guard image.metadataVersion >= .safeDefaults, image.partitions[key] != nil,
            old.merging(removals) != old
        else { return [] }
        return [.remote(.removals(key, old.merging(removals)))]
    }

    private func erase(_ range: PackRange?) -> [MetadataRecord] {
        guard let range, range.last > image.remote.erasedPacks[range.series] ?? -1 else { return [] }
        return [.remote(.erasedPacks(range))]
    }

    @_optimize(none)
    private func begin(_ schedule: inout RestoreSchedule, nonce: UInt64, at now: Timestamp) {
        schedule.attempt = RestoreSchedule.Point(
            id: image.lastOffset.value + 1, nonce: nonce, time: now,
            deletions: schedule.deletions)
        enter(.holdingCommits, &schedule)
    }

    private func enter(_ phase: RestoreSchedule.Phase?, _ schedule: inout RestoreSchedule) {
        schedule.phase = phase
        if phase == .writing, let name = schedule.attempt?.name {
            schedule.unconfirmed = (schedule.unconfirmed + [name]).suffix(RestoreSchedule.unconfirmedMax)
        }
        schedule.pending =
            phase == .writing
            ? image.restorePointWriter.map { [$0] } ?? []
            : image.brokersByID.filter { !$0.isFenced }.map(\.id)
        if schedule.pending.isEmpty { schedule.fail("no broker is running") }
    }
}
