import CommitLog
import HashTreeCollections
import Metadata
import Ports
import RemoteLog
import Vocabulary

/// Joins the brokers' parts to the logs of a restore point.
///
/// A partition that is behind lacks records of transactions that the others have. So in a partial point, every
/// partition with transactions keeps its entry from the previous point, in which they were whole.
final class PointAssembly {
    private static let concurrency: Int = 16

    private let image: ClusterImage
    private var logs: [TopicIDPartition: RemoteLogState] = [:]
    private var behind: [TopicIDPartition: RestorePoint.Delay] = [:]

    /// Leaves out the topics that were deleted while the offsets were taken, or whose tiering was turned off.
    init(_ parts: [[UInt8]], of attempt: RestoreSchedule.Point, _ image: ClusterImage) throws(RemoteError) {
        self.image = image
        for (bytes, part) in zip(parts, attempt.parts) {
            var input = FieldReader(slice: bytes[...])
            guard UUID128(digestOf: bytes) == part.digest, (try? input.version()) != nil,
                let records = try? [MetadataRecord](from: &input),
                let late = input.isAtEnd ? [] : try? input.array(TopicIDPartition.init(from:))
            else {
                throw .store(ObjectError(.corrupt, "a broker's part of the restore point is corrupt"))
            }
            for case .remote(.log(let key, let log?)) in records where image.partitions[key] != nil {
                logs[key] = isTiered(key, in: image) ? log : log.trimmed(to: log.requiredEnd)
            }
            for key in late
            where isTiered(key, in: image) || image.topic(key.topic)?.name == TopicName.transactionState {
                behind[key] = .notReady
            }
        }
    }

    private func isTiered(_ key: TopicIDPartition, in image: ClusterImage) -> Bool {
        image.topic(key.topic).map { image.isTiered($0.name) } ?? false
    }

    /// Nil if the point is complete.
    var shortfall: RestoreSchedule.Shortfall? {
        let names = behind.map { ($1.rawValue, "\(image.topic($0.topic)?.name ?? "")-\($0.partition)") }
        return behind.isEmpty ? nil : RestoreSchedule.Shortfall(names.sorted(by: <).map(\.1))
    }

    func fill(_ point: RestorePoint) -> RestorePoint {
        var point = point
        point.records += logs.sorted { $0.key < $1.key }.map { .remote(.log($0, $1)) }
        point.behind = behind
        // A recovered log can use more of the original's objects than an entry from the original's point.
        if !behind.isEmpty, image.remote.schedule.completeID == 0 {
            point.records += image.remote.sources.map {
                .remote(.source(RemoteSource(history: $0.history, url: $0.url, point: $0.point)))
            }
        }
        return point
    }

    /// - Parameter sources: where they are now.
    func keepTransactionsWhole(sources: [RemoteSource], _ steps: BucketSteps, then next: @escaping () -> Void)
    {
        guard !behind.isEmpty, image.topic(named: TopicName.transactionState) != nil,
            !Canary.splitsPartialTransactions.isChosen
        else { return next() }
        let first = { [self] in holdBack(to: [:], of: ClusterImage(), steps, then: next) }
        // After a restore or a recovery, the previous point is the original's.
        let inherit: () -> Void = { [self] in
            guard let source = sources.last(where: { $0.point != nil }), let name = source.point else {
                return first()
            }
            let key = BucketLayout(source.history).points + name
            steps.onRefusal(first).onDataLoss { _ in first() }.point(key, at: source.url) { [self] in
                holdBack(to: $0.behind, of: $1, steps, then: next)
            }
        }
        guard let newest = image.remote.schedule.newest, let history = image.history else { return inherit() }
        // After a reset, the bucket does not have it.
        steps.onNotFound(first).point(BucketLayout(history.id).points + newest.name) { [self] in
            guard $1.remote.sources.count == sources.count else { return inherit() }
            holdBack(to: $0.behind, of: $1, steps, then: next)
        }
    }

    private func holdBack(
        to delays: [TopicIDPartition: RestorePoint.Delay], of previous: ClusterImage, _ steps: BucketSteps,
        then next: @escaping () -> Void
    ) {
        // Such a topic was in no earlier point, and so is no part of the whole transactions yet.
        for key in behind.keys
        where delays[key] == .firstUpload
            || logs[key] != nil && previous.topic(key.topic) != nil && !isTiered(key, in: previous)
        {
            behind[key] = .firstUpload
        }
        let holdsAll = behind.values.contains(.notReady)
        let candidates = logs.filter { key, log in
            (holdsAll || behind[key] != nil) && isTiered(key, in: image)
                && (log.manifest != previous.remote[key]?.manifest
                    || log.manifest != nil && log.start != previous.remote[key]?.start)
        }
        var hasFailed = false
        let lane = BucketSteps(io: steps.io) { if !exchange(&hasFailed, with: true) { steps.fail($0) } }
        inLanes(candidates.sorted { $0.key < $1.key }, count: Self.concurrency) { [self] entry, proceed in
            let (key, log) = entry
            let hold = { [self] in
                logs[key] = (previous.remote[key] ?? RemoteLogState()).extended(to: log.requiredEnd)
                behind[key] = behind[key] ?? .transactions
                proceed()
            }
            // A producer's state expires, so a partition that was held back stays so.
            if delays[key] == .transactions { return hold() }
            lane.onDataLoss { _ in hold() }.run { objects throws(RemoteError) in
                // A purge may have deleted all of it, after a transaction that is held back had read it.
                guard let manifest = log.manifest ?? previous.remote[key]?.manifest else { return false }
                return try RemoteIndex(key, manifest, objects).producers().last?.hasTransactions == true
            } then: {
                $0 ? hold() : proceed()
            }
        } then: {
            next()
        }
    }
}
