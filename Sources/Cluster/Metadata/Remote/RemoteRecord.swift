package import Vocabulary

/// An earlier history, whose objects this cluster reads after a restore or a recovery.
package struct RemoteSource: Hashable, Sendable {
    package let history: UUID128
    /// Nil: `remote.storage.url`.
    package var url: String?
    /// The name of the restore point that this cluster began with, if there was one.
    package let point: String?
    /// The operator has said that its cluster is gone, so this one deletes its unused objects.
    package var isOwned: Bool = false

    package init(history: UUID128, url: String?, point: String?) {
        (self.history, self.url, self.point) = (history, url, point)
    }
}

/// The metadata records of tiered storage.
package enum RemoteRecord: Hashable, Sendable {
    /// Nil: tiered storage was turned off.
    case log(TopicIDPartition, RemoteLogState?)
    case schedule(RestoreSchedule)
    case source(RemoteSource)
    /// Nil: it has ended.
    case reupload(TopicIDPartition, Reupload?)
    /// See `RemoteImage.erasedPacks`.
    case erasedPacks(PackRange)
    /// Levels 21 and 22 wrote it, and it has no effect.
    case losses(TopicID, count: Int64)
    /// From level 23 on.
    case removals(TopicIDPartition, LogRemovals)
    /// See `RemoteImage.isBackedUpByDefault`.
    case defaultBackup(TopicID, isOn: Bool)

    private enum Kind: UInt64 {
        case log = 1, schedule, source, scheduleWithPartial, reupload, erasedPacks, losses, defaultBackup,
            removals
    }

    func encode(to out: inout FieldWriter) {
        switch self {
        case .log(let key, let state):
            out.put(type: Kind.log)
            key.encode(to: &out)
            out.put(state) { $1.encode(to: &$0) }
        case .schedule(let schedule):
            out.put(type: schedule.partial == nil ? Kind.schedule : .scheduleWithPartial)
            schedule.encode(to: &out)
            schedule.partial?.encode(to: &out)
        case .source(let source):
            out.put(type: Kind.source)
            out.put(source.history)
            out.put(source.url)
            out.put(source.point)
            out.put(source.isOwned)
        case .reupload(let key, let reupload):
            out.put(type: Kind.reupload)
            key.encode(to: &out)
            out.put(reupload) { $1.encode(to: &$0) }
        case .losses(let topic, let count):
            out.put(type: Kind.losses)
            out.put(topic)
            out.put(zigzag: count)
        case .removals(let key, let removals):
            out.put(type: Kind.removals)
            key.encode(to: &out)
            removals.encode(to: &out)
        case .defaultBackup(let topic, let isOn):
            out.put(type: Kind.defaultBackup)
            out.put(topic)
            out.put(isOn)
        case .erasedPacks(let range):
            out.put(type: Kind.erasedPacks)
            for value in [range.series, range.last] { out.put(zigzag: value) }
        }
    }

    init(from input: inout FieldReader) throws(FieldError) {
        switch try input.type(Kind.self) {
        case .log: self = try .log(TopicIDPartition(from: &input), input.optional(RemoteLogState.init(from:)))
        case .schedule: self = .schedule(try RestoreSchedule(from: &input))
        case .scheduleWithPartial:
            var schedule = try RestoreSchedule(from: &input)
            schedule.partial = try RestoreSchedule.Partial(from: &input)
            self = .schedule(schedule)
        case .source:
            var source = try RemoteSource(
                history: input.uuid(), url: input.nullableString(), point: input.nullableString())
            source.isOwned = try input.boolean()
            self = .source(source)
        case .reupload:
            self = try .reupload(TopicIDPartition(from: &input), input.optional(Reupload.init(from:)))
        case .losses: self = try .losses(input.uuid(), count: input.zigzag64())
        case .removals: self = try .removals(TopicIDPartition(from: &input), LogRemovals(from: &input))
        case .defaultBackup: self = try .defaultBackup(input.uuid(), isOn: input.boolean())
        case .erasedPacks:
            self = try .erasedPacks(PackRange(series: input.zigzag64(), last: input.zigzag64()))
        }
    }
}

extension [MetadataRecord] {
    package func encode(to out: inout FieldWriter) { out.put(self) { $0.put(data: $1.encode()) } }

    package init(from input: inout FieldReader) throws(FieldError) {
        self = try input.array { input throws(FieldError) in try MetadataRecord(decoding: input.data() ?? [])
        }
    }
}
