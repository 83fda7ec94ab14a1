package import Vocabulary

/// The controller commands of tiered storage.
package enum RemoteCommand: Sendable {
    /// A leader has uploaded a successor of the manifest `previous`.
    case commit(TopicIDPartition, LeaderEpoch, previous: ObjectName?, RemoteLogState)
    /// A leader deletes the records before an offset.
    case trim(TopicIDPartition, LeaderEpoch, start: Offset)
    /// Like `trim`, for records whose packs end by themselves.
    case expire(TopicIDPartition, LeaderEpoch, start: Offset)
    /// A broker has written the pack with that metadata offset. Uploads that `commit` would refuse are left out.
    case commitPack(series: Int64, offset: Int64, [PackedUpload])

    /// Makes the writer begin a restore point now. It has no effect while one is in progress.
    case requestPoint
    case beginPoint(nonce: UInt64)
    case completePhase(id: Int64, RestoreSchedule.Phase, BrokerID, RestoreSchedule.Part?)
    case failPoint(id: Int64, reason: String, isForked: Bool)
    /// A nil digest means that the newest point is still current.
    case finishPoint(id: Int64, digest: UUID128?, RestoreSchedule.Shortfall? = nil)
    case collected(id: Int64)

    /// Adds records of a restore point of that history. Repeating it does no harm.
    case restore(UUID128, [MetadataRecord], isLast: Bool)
    case ownSources
    /// A broker has written a marker. The first one counts.
    case markStore(UInt64)
    /// Forgets what was uploaded to the store with that marker.
    case resetStore(UInt64)
    /// See `Reupload.starts`.
    case reportStart(TopicIDPartition, BrokerID, Offset)
    /// The leader lacks records that a `Reupload` needs.
    case electHolder(TopicIDPartition, LeaderEpoch)
    case finishReupload(TopicIDPartition, LeaderEpoch, manifest: ObjectName?)
    /// From level 23 on.
    case reportRemovals([(key: TopicIDPartition, removals: LogRemovals)])
    /// A leader has all the records of that manifest, and uploads them again because `cleanup.policy` has changed.
    case restartBackup(TopicIDPartition, LeaderEpoch, manifest: ObjectName)

    private enum Kind: UInt64 {
        case commit = 1, trim, beginPoint, completePhase, failPoint, finishPoint, collected, restore,
            ownSources, markStore, resetStore, finishPartialPoint, reportStart, electHolder, finishReupload,
            expire, commitPack, restartBackup, requestPoint, reportRemovals
    }

    @_optimize(none)
    func encode(to out: inout FieldWriter) {
        switch self {
        case .commit(let key, let epoch, let previous, let state):
            out.put(type: Kind.commit)
            key.encode(to: &out)
            out.put(zigzag: epoch.value)
            out.put(previous) { $1.encode(to: &$0) }
            state.encode(to: &out)
        case .trim(let key, let epoch, let start):
            out.put(type: Kind.trim)
            key.encode(to: &out)
            out.put(zigzag: epoch.value)
            out.put(zigzag: start.value)
        case .reportRemovals(let reports):
            out.put(type: Kind.reportRemovals)
            out.put(reports) { out, report in
                report.key.encode(to: &out)
                report.removals.encode(to: &out)
            }
        case .expire(let key, let epoch, let start):
            out.put(type: Kind.expire)
            key.encode(to: &out)
            out.put(zigzag: epoch.value)
            out.put(zigzag: start.value)
        case .commitPack(let series, let offset, let uploads):
            out.put(type: Kind.commitPack)
            out.put(zigzag: series)
            out.put(zigzag: offset)
            out.put(uploads) { $1.encode(to: &$0) }
        case .restartBackup(let key, let epoch, let manifest):
            out.put(type: Kind.restartBackup)
            key.encode(to: &out)
            out.put(zigzag: epoch.value)
            manifest.encode(to: &out)
        case .beginPoint(let nonce):
            out.put(type: Kind.beginPoint)
            out.put(nonce)
        case .completePhase(let id, let phase, let broker, let part):
            out.put(type: Kind.completePhase)
            out.put(zigzag: id)
            out.put(phase.rawValue)
            out.put(broker)
            out.put(part) { $1.encode(to: &$0) }
        case .failPoint(let id, let reason, let isForked):
            out.put(type: Kind.failPoint)
            out.put(zigzag: id)
            out.put(reason)
            out.put(isForked)
        case .finishPoint(let id, let digest, let shortfall):
            out.put(type: shortfall == nil ? Kind.finishPoint : .finishPartialPoint)
            out.put(zigzag: id)
            out.put(digest) { $0.put($1) }
            shortfall?.encode(to: &out)
        case .collected(let id):
            out.put(type: Kind.collected)
            out.put(zigzag: id)
        case .restore(let history, let records, let isLast):
            out.put(type: Kind.restore)
            out.put(history)
            records.encode(to: &out)
            out.put(isLast)
        case .ownSources: out.put(type: Kind.ownSources)
        case .requestPoint: out.put(type: Kind.requestPoint)
        case .markStore(let marker):
            out.put(type: Kind.markStore)
            out.put(marker)
        case .resetStore(let marker):
            out.put(type: Kind.resetStore)
            out.put(marker)
        case .reportStart(let key, let broker, let start):
            out.put(type: Kind.reportStart)
            key.encode(to: &out)
            out.put(broker)
            out.put(zigzag: start.value)
        case .electHolder(let key, let epoch):
            out.put(type: Kind.electHolder)
            key.encode(to: &out)
            out.put(zigzag: epoch.value)
        case .finishReupload(let key, let epoch, let manifest):
            out.put(type: Kind.finishReupload)
            key.encode(to: &out)
            out.put(zigzag: epoch.value)
            out.put(manifest) { $1.encode(to: &$0) }
        }
    }

    @_optimize(none)
    init(from input: inout FieldReader) throws(FieldError) {
        switch try input.type(Kind.self) {
        case .commit:
            self = try .commit(
                TopicIDPartition(from: &input), LeaderEpoch(input.zigzag32()),
                previous: input.optional(ObjectName.init(from:)), RemoteLogState(from: &input))
        case .trim:
            self = try .trim(
                TopicIDPartition(from: &input), LeaderEpoch(input.zigzag32()), start: Offset(input.zigzag64())
            )
        case .reportRemovals:
            self = try .reportRemovals(
                input.array { input throws(FieldError) in
                    try (TopicIDPartition(from: &input), LogRemovals(from: &input))
                })
        case .expire:
            self = try .expire(
                TopicIDPartition(from: &input), LeaderEpoch(input.zigzag32()), start: Offset(input.zigzag64())
            )
        case .commitPack:
            self = try .commitPack(
                series: input.zigzag64(), offset: input.zigzag64(), input.array(PackedUpload.init(from:)))
        case .restartBackup:
            self = try .restartBackup(
                TopicIDPartition(from: &input), LeaderEpoch(input.zigzag32()),
                manifest: ObjectName(from: &input))
        case .beginPoint: self = .beginPoint(nonce: try input.integer(UInt64.self))
        case .completePhase:
            self = try .completePhase(
                id: input.zigzag64(), input.choice(RestoreSchedule.Phase.self, "phase"), input.broker(),
                input.optional(RestoreSchedule.Part.init(from:)))
        case .failPoint:
            self = try .failPoint(id: input.zigzag64(), reason: input.string(), isForked: input.boolean())
        case .finishPoint:
            self = try .finishPoint(id: input.zigzag64(), digest: input.boolean() ? input.uuid() : nil)
        case .finishPartialPoint:
            self = try .finishPoint(
                id: input.zigzag64(), digest: input.boolean() ? input.uuid() : nil,
                RestoreSchedule.Shortfall(from: &input))
        case .collected: self = .collected(id: try input.zigzag64())
        case .restore:
            self = try .restore(input.uuid(), [MetadataRecord](from: &input), isLast: input.boolean())
        case .ownSources: self = .ownSources
        case .requestPoint: self = .requestPoint
        case .markStore: self = .markStore(try input.integer(UInt64.self))
        case .resetStore: self = .resetStore(try input.integer(UInt64.self))
        case .reportStart:
            self = try .reportStart(TopicIDPartition(from: &input), input.broker(), Offset(input.zigzag64()))
        case .electHolder:
            self = try .electHolder(TopicIDPartition(from: &input), LeaderEpoch(input.zigzag32()))
        case .finishReupload:
            self = try .finishReupload(
                TopicIDPartition(from: &input), LeaderEpoch(input.zigzag32()),
                manifest: input.optional(ObjectName.init(from:)))
        }
    }
}
