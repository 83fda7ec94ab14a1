import Loops
import Metadata
import Ports
import RemoteLog
import Vocabulary

/// Deletes the objects that are older than a restore point, unless it or a leased one refers to them. Later manifests
/// cannot refer to them either: see `ObjectName`. Older points go last, so an interrupted collection is repeated.
final class ObjectCollection {
    /// The lease that expires first, if there is any.
    typealias Outcome = Result<(holder: UUID128, expiry: Timestamp)?, RemoteError>

    private static let concurrency: Int = 8
    /// Once in so many points a changed partition is listed in full, for objects that a deposed leader wrote late.
    private static let fullSweepEvery: UInt64 = 256

    private unowned let loop: ControlEnvironment
    private let point: RestoreSchedule.Point
    private let history: UUID128
    /// Named after the store's marker, so that it does not count in a bucket that was reset meanwhile.
    private let sweptKey: String
    private var completion: ((Outcome) -> Void)?
    /// This cluster's history, and those that it has taken over.
    private var owned: [RemoteSource] = []
    private var image: ClusterImage = ClusterImage()
    /// The oldest point that goes. Only what has changed since then is examined.
    private var previous: RemoteImage?
    private var leased: [RemoteImage] = []
    private var firstLease: (holder: UUID128, expiry: Timestamp)?
    private var obsolete: [(keys: [String], url: String?)] = []
    private var partitions: Set<TopicIDPartition> = []
    /// Why a partition was skipped. The oldest point then stays, so that the next collection returns to it.
    private var skipReason: RemoteError?

    init(
        upTo point: RestoreSchedule.Point, of history: UUID128, loop: ControlEnvironment,
        completion: @escaping (Outcome) -> Void
    ) {
        (self.point, self.history, self.loop, self.completion) = (point, history, loop, completion)
        sweptKey =
            BucketLayout(history).swept + "-" + String(loop.image.remote.schedule.marker ?? 0, radix: 16)
    }

    private var steps: BucketSteps { BucketSteps(io: loop.remote) { self.completion.take()?(.failure($0)) } }

    @_optimize(none)
    func start() {
        steps.point(BucketLayout(history).points + point.name) { [self] _, found in
            image = found
            owned =
                [RemoteSource(history: history, url: nil, point: nil)]
                + found.remote.sources.filter(\.isOwned)
            inSequence(owned.dropFirst(), dropIfRetired) { [self] in
                inSequence(owned.dropFirst(), dropIfShared) { [self] in
                    inSequence(owned[...], readPoints) { [self] in
                        inSequence(owned[...], findPartitions, then: sweepPartitions)
                    }
                }
            }
        }
    }

    /// The operator may have removed the original's bucket. Leases in it could also protect its own sources.
    private func dropIfRetired(_ source: RemoteSource, then next: @escaping () -> Void) {
        loop.remote.send(.list(prefix: BucketLayout(source.history).leases, after: nil), at: source.url) {
            [self] result in
            if case .failure(let error) = result, error.reason == .refused, source.url != nil,
                let index = owned.firstIndex(of: source)
            {
                owned.removeSubrange(1...index)
                loop.log(
                    .info, "The original's bucket is gone or closed; nothing is deleted there.",
                    [("history", "\(source.history)"), ("reason", "\(error)")])
            }
            next()
        }
    }

    private func claim(on source: RemoteSource) -> HistoryClaim {
        HistoryClaim(on: source, by: history, sources: image.remote.sources, steps)
    }

    private func dropIfShared(_ source: RemoteSource, then next: @escaping () -> Void) {
        guard owned.contains(source) else { return next() }
        claim(on: source).renew { [self] rival in
            if let rival, let index = owned.firstIndex(of: source) {
                owned.removeSubrange(1...index)
                skipReason = .store(
                    ObjectError(
                        .refused,
                        "another cluster has taken over the original's objects too; once that cluster is gone, delete \(rival)"
                    ))
            }
            next()
        }
    }

    @_optimize(none)
    private func readPoints(of source: RemoteSource, then next: @escaping () -> Void) {
        let (layout, isOwn) = (BucketLayout(source.history), source.history == history)
        let isOlder = { [point] (key: String) in
            BucketLayout.offset(in: key).map { !isOwn || $0 < point.id } ?? false
        }
        readLeases(of: source) { [self] kept in
            steps.list(layout.points, at: source.url, where: { isOlder($0) && !kept.contains($0) }) {
                [self] points in
                let used = point.parts.map(layout.key)
                steps.list(layout.parts, at: source.url, where: { isOlder($0) && !used.contains($0) }) {
                    [self] parts in
                    obsolete.append((parts + points.reversed(), source.url))
                    guard let oldest = points.first else { return next() }
                    // A history that was just taken over needs a full sweep.
                    previous = nil
                    guard isOwn else {
                        // Without its marker, an original that returns stops uploading, and keeps its local records.
                        return steps.list(layout.cluster, at: source.url, where: { _ in true }) { [self] in
                            steps.delete($0[...], at: source.url, then: next)
                        }
                    }
                    readPrevious(oldest, then: next)
                }
            }
        }
    }

    /// The oldest point is the one of the last collection, unless none has ever completed.
    @_optimize(none)
    private func readPrevious(_ oldest: String, then next: @escaping () -> Void) {
        let layout = BucketLayout(history)
        steps.list(layout.cluster, at: nil, where: { [sweptKey] in $0 == sweptKey }) { [self] keys in
            if keys.isEmpty { return next() }
            steps.onDataLoss { _ in next() }.point(oldest) { [self] _, found in
                previous = found.remote
                next()
            }
        }
    }

    /// - Parameter next: receives the keys of the leased points.
    @_optimize(none)
    private func readLeases(of source: RemoteSource, then next: @escaping ([String]) -> Void) {
        let layout = BucketLayout(source.history)
        var kept: [String] = []
        steps.list(layout.leases, at: source.url) { [self] keys in
            inSequence(keys[...]) { [self] key, proceed in
                steps.send(.get(key, nil), at: source.url) { [self] response in
                    guard let lease = Lease.parse(key: key), !Canary.ignoresLeases.isChosen else {
                        return proceed()
                    }
                    let expiry = Lease.expiry(in: response.bytes)
                    guard expiry >= loop.turn.now.expiryTime,
                        !owned.contains(where: { $0.history == lease.holder })
                    else {
                        return steps.delete([key], at: source.url, then: proceed)
                    }
                    if expiry <= firstLease?.expiry ?? expiry { firstLease = (lease.holder, expiry) }
                    kept.append(layout.points + lease.point)
                    steps.onDataLoss { [self] error in
                        if case .store(let cause) = error, cause.reason == .notFound {
                            proceed()
                        } else {
                            steps.fail(error)
                        }
                    }.point(layout.points + lease.point, at: source.url) { [self] _, found in
                        leased.append(found.remote)
                        proceed()
                    }
                }
            } then: {
                next(kept)
            }
        }
    }

    @_optimize(none)
    private func findPartitions(of source: RemoteSource, then next: @escaping () -> Void) {
        let prefix = BucketLayout(source.history).topics
        steps.send(.listDirectories(prefix: prefix), at: source.url) { [self] listed in
            var topicsToList: [TopicID] = []
            for id in listed.keys.compactMap({ UUID128($0) }) {
                let keys = (0..<(image.topic(id)?.partitionCount ?? 0)).map {
                    TopicIDPartition(topic: id, partition: $0)
                }
                let uploaded = keys.filter { image.remote[$0]?.manifest != nil }
                partitions.formUnion(uploaded.filter { previous?[$0] != image.remote[$0] })
                // A partition without a manifest may have objects of an upload that a deletion overtook.
                if uploaded.isEmpty || uploaded.count < keys.count { topicsToList.append(id) }
            }
            inSequence(
                topicsToList[...],
                { [self] id, proceed in
                    steps.send(.listDirectories(prefix: "\(prefix)\(id)/"), at: source.url) { [self] listed in
                        partitions.formUnion(
                            listed.keys.compactMap { Int32($0) }.map {
                                TopicIDPartition(topic: id, partition: $0)
                            }.filter { image.remote[$0]?.manifest == nil })
                        proceed()
                    }
                }, then: next)
        }
    }

    @_optimize(none)
    private func sweepPartitions() {
        // A first manifest that came after the point is left to the next one.
        let keys = partitions.sorted().filter {
            image.remote[$0]?.manifest != nil || loop.image.remote[$0]?.manifest == nil
        }
        var runningCount = Self.concurrency
        for lane in 0..<Self.concurrency {
            inSequence(
                keys[keys.count * lane / Self.concurrency..<keys.count * (lane + 1) / Self.concurrency], sweep
            ) { [self] in
                runningCount -= 1
                guard runningCount == 0 else { return }
                inSequence(
                    obsolete[...],
                    { [self] in
                        steps.delete($0.keys.dropLast(skipReason == nil ? 0 : 1), at: $0.url, then: $1)
                    },
                    then: finish)
            }
        }
    }

    /// The sweep may have deleted the last records of a history, which then needs no claim.
    private func finish() {
        inSequence(owned.dropFirst(), { [self] source, next in claim(on: source).renew { _ in next() } }) {
            [self] in
            if let skipReason { return completion.take()?(.failure(skipReason)) ?? () }
            if previous != nil { return completion.take()?(.success(firstLease)) ?? () }
            steps.send(.put(sweptKey, []), at: nil) { [self] _ in
                completion.take()?(.success(firstLease))
            }
        }
    }

    @_optimize(none)
    private func sweep(_ key: TopicIDPartition, then next: @escaping () -> Void) {
        guard completion != nil else { return }
        let manifest = image.remote[key]?.manifest
        let isFull = manifest.map { $0.name.nonce % Self.fullSweepEvery == 0 } ?? true
        let sweep = PartitionSweep(
            partition: key, manifest: manifest, leased: leased.compactMap { $0[key]?.manifest },
            pointID: point.id, owned: owned)
        let skipping = steps.onDataLoss { [self] error in
            skipReason = error
            loop.log(
                .error, "A manifest of a restore point is missing or corrupt.",
                [
                    ("topic", image.topic(key.topic)?.name ?? "\(key.topic)"),
                    ("partition", "\(key.partition)"), ("reason", "\(error)"),
                ])
            next()
        }
        guard !isFull, let old = previous?[key]?.manifest else {
            return sweep.run(since: nil, skipping, then: next)
        }
        sweep.run(
            since: old, steps.onDataLoss { _ in sweep.run(since: nil, skipping, then: next) }, then: next)
    }
}
