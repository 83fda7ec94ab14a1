import BrokerRuntime
import CommitLog
package import Metadata
import Partitions
import Ports
import RemoteLog
import RemoteReads
import RemoteTransfers
package import Replicas
package import Vocabulary

/// The operator's commands that change which objects the cluster regards as its own.
package struct BucketOwnership {
    private unowned let loop: ControlEnvironment
    private unowned let controller: ControllerClient
    private let isDryRun: Bool
    private let completion: (MetadataError?) -> Void

    package init(
        loop: ControlEnvironment, controller: ControllerClient, isDryRun: Bool,
        completion: @escaping (MetadataError?) -> Void
    ) {
        (self.loop, self.controller, self.isDryRun, self.completion) = (
            loop, controller, isDryRun, completion
        )
    }

    private var steps: BucketSteps {
        BucketSteps(io: loop.remote) {
            completion(MetadataError(.kafkaStorageError, "Cannot use the object store: \($0)"))
        }
    }

    private func submit(_ command: RemoteCommand) {
        if isDryRun { return completion(nil) }
        controller.submit(.remote(command)) { completion($0.error) }
    }

    /// From now on this cluster deletes the objects of its sources that it does not use.
    /// - Parameter oldestGone: `force` covers this source and the later ones. By default, only the last.
    package func ownSources(force: Bool, since oldestGone: UUID128) {
        let remote = loop.image.remote
        guard !remote.sources.isEmpty, remote.schedule.restoring == nil else {
            return completion(
                MetadataError(.invalidRequest, "This cluster has no completed restore or recovery."))
        }
        let sources = remote.sources.filter { !$0.isOwned }.map(loop.remote.storage.located)
        let earlier = sources.dropLast().prefix { $0.history != oldestGone }
        inSequence(force ? earlier : sources[...], force ? requireGoneAncestor : requireGone) {
            inSequence(sources.dropFirst(), { requireGoneIfCopied($0, ancestors: earlier, then: $1) }) {
                inSequence(sources[...], { claim($0, force: force, then: $1) }) {
                    submit(.ownSources)
                }
            }
        }
    }

    /// From here on, the claim protects this cluster's records in place of its lease.
    private func claim(_ source: RemoteSource, force: Bool, then next: @escaping () -> Void) {
        // The operator may have removed the original's bucket.
        let steps = self.steps.onRefusal(next)
        let claim = HistoryClaim(
            on: source, by: loop.image.history?.id ?? .zero, sources: loop.image.remote.sources, steps)
        claim.findRival { rival in
            guard let rival, !force else { return isDryRun ? next() : claim.write(then: next) }
            completion(
                MetadataError(
                    .policyViolation,
                    "Another cluster has taken over history \(source.history). If that cluster is gone, delete the object \(rival). With --force, both keep the objects."
                ))
        }
    }

    private func requireGone(_ source: RemoteSource, then next: @escaping () -> Void) {
        let layout = BucketLayout(source.history)
        func refuse(_ reason: String) {
            completion(
                MetadataError(
                    .policyViolation, "The cluster of history \(source.history) may still run: \(reason)"))
        }
        steps.list(layout.points, at: source.url) { keys in
            guard keys.last.map(BucketLayout.fileName) ?? "" <= source.point ?? "" else {
                return refuse(
                    "it has a newer restore point than the one restored. To delete its newer data, add --force."
                )
            }
            steps.onDataLoss { _ in next() }.send(.get(layout.heartbeat, nil), at: source.url) {
                let leftMs = Lease.expiry(in: $0.bytes).milliseconds - loop.turn.now.expiryTime.milliseconds
                guard leftMs > 0 else { return next() }
                refuse("its heartbeat expires in \(leftMs / 60_000 + 1) min. Try again then, or add --force.")
            }
        }
    }

    /// The original may itself have been a drill beside a cluster that still runs.
    private func requireGoneAncestor(_ source: RemoteSource, then next: @escaping () -> Void) {
        let (layout, steps) = (BucketLayout(source.history), steps.onRefusal(next).onDataLoss { _ in next() })
        steps.list(layout.claims, at: source.url, where: { _ in true }) { claims in
            guard claims.isEmpty else { return next() }
            steps.send(.get(layout.heartbeat, nil), at: source.url) {
                guard Lease.expiry(in: $0.bytes) > loop.turn.now.expiryTime else { return next() }
                completion(
                    MetadataError(
                        .policyViolation,
                        "The original was itself a copy of history \(source.history), whose cluster may still run and would lose its objects. If that is gone too, add --history=\(source.history)."
                    ))
            }
        }
    }

    /// A copy of a bucket still refers to the real objects of its ancestors, but its heartbeat is stale.
    private func requireGoneIfCopied(
        _ source: RemoteSource, ancestors: ArraySlice<RemoteSource>, then next: @escaping () -> Void
    ) {
        guard let shared = ancestors.prefix(while: { $0 != source }).first(where: { $0.url != source.url })
        else { return next() }
        let (key, readAt) = (BucketLayout(source.history).heartbeat, source.url ?? loop.remoteSettings.url)
        let steps = self.steps.onRefusal(next).onDataLoss { _ in next() }
        steps.send(.get(key, nil), at: source.url) { copy in
            guard let url = Lease.url(inHeartbeat: copy.bytes),
                url.split(separator: "/") != readAt.split(separator: "/")
            else { return next() }
            steps.send(.get(key, nil), at: url) {
                guard Lease.expiry(in: $0.bytes) > loop.turn.now.expiryTime else { return next() }
                completion(
                    MetadataError(
                        .policyViolation,
                        "\(readAt) is a copy. The cluster at \(url) may still run, and would lose its objects at \(shared.url ?? loop.remoteSettings.url). If it is gone, add --force --history=\(shared.history)."
                    ))
            }
        }
    }

    private func reset(_ marker: UInt64, force: Bool, lossOfObjects: String? = nil) {
        let losses =
            force
            ? []
            : [lossOfObjects, lossOfRestoredRecords, lossOfReplicatedRecords, lossWithoutLeader].compactMap {
                $0
            }
        guard losses.isEmpty else {
            return completion(MetadataError(.policyViolation, losses.joined(separator: " ")))
        }
        if isDryRun || loop.image.remote.schedule.marker != nil { return submit(.resetStore(marker)) }
        // A reset names the marker that it replaces.
        controller.submit(.remote(.markStore(marker))) {
            $0.error == nil ? submit(.resetStore(marker)) : completion($0.error)
        }
    }

    /// After a reset, every replica deletes the records before its leader's local log.
    private var lossOfReplicatedRecords: String? {
        let image = loop.image
        let cases = image.remote.uploadedPartitions.compactMap { key -> String? in
            guard let partition = loop.schedule.partition(key), let start = partition.reader?.startOffset,
                let log = image.remote[key], let manifest = log.manifest, let state = image.partitions[key],
                image.remote.source(manifest.name.history)?.url == nil, partition.tier.evictedCount > 0
            else { return nil }
            if partition.tier.evictedCount > start - log.start {
                return "\(partition.id) on broker \(loop.nodeID)"
            }
            guard partition.isLed, start > log.restoredEnd else { return nil }
            return state.replicas.first { !state.isr.contains($0) }.map {
                "possibly \(partition.id) on broker \($0), which is out of sync"
            }
        }
        if cases.isEmpty { return nil }
        return
            "A reset would delete older records that a follower has and its leader lacks: \(Self.list(cases)). Make that replica the leader with 'topic reassign' and 'topic elect'. If it cannot catch up, copy its partition directory, and add --force."
    }

    /// Followers can compare their logs only with a leader that serves them.
    private var lossWithoutLeader: String? {
        let image = loop.image
        let names = image.remote.uploadedPartitions.compactMap { key -> String? in
            guard let manifest = image.remote[key]?.manifest, let state = image.partitions[key],
                image.remote.source(manifest.name.history)?.url == nil, state.replicas.count > 1,
                state.leader == .none || loop.schedule.partition(key)?.tier.isRestoring == true
            else { return nil }
            return image.topic(key.topic).map { "\($0.name)-\(key.partition)" }
        }
        if names.isEmpty { return nil }
        return
            "A reset could delete records that a replica still has, because these partitions have no leader, or one that waits for the bucket: \(Self.list(names)). Start their other replicas, and stop a waiting leader until another is elected, or add --force."
    }

    private static func list(_ items: [String]) -> String {
        items.prefix(20).joined(separator: "; ") + (items.count > 20 ? "; and more" : "")
    }

    /// A restored partition finds its original's segments only through its own manifest, once it has written one.
    private var lossOfRestoredRecords: String? {
        let remote = loop.image.remote
        let restored = remote.uploadedPartitions.filter { key in
            guard let log = remote[key], let manifest = log.manifest, !manifest.isBackup else { return false }
            return log.start < log.restoredEnd && remote.source(manifest.name.history)?.url == nil
        }
        guard let url = remote.sources.last(where: { $0.url != nil })?.url, !restored.isEmpty else {
            return nil
        }
        let names = Set(restored.compactMap { loop.image.topic($0.topic)?.name }).sorted()
        return
            "The restored records of \(names.joined(separator: ", ")) are at \(url), but their index was in the lost bucket. A reset gives them up too, and after --original-is-gone deletes them there. First copy those objects, or use 'topic restore --from' if the original's restore point is still there. Then add --force."
    }

    /// The marker is empty and the oldest object, so a copy tool or a lifecycle rule can drop it alone. Checks a sample.
    private func findRemainingObjects(marker: String, then next: @escaping (_ warning: String?) -> Void) {
        let remote = loop.image.remote
        let keys = remote.uploadedPartitions.compactMap { key -> String? in
            guard let manifest = remote[key]?.manifest, !manifest.isBackup,
                remote.source(manifest.name.history)?.url == nil
            else { return nil }
            return BucketLayout.key(manifest.name, .manifest, of: key)
        }
        inSequence(
            keys.prefix(20),
            { key, proceed in
                steps.onDataLoss { _ in proceed() }.send(.get(key, nil)) { _ in
                    next(
                        "The bucket lacks the cluster's marker, but still has \(key). If 'cluster restore --verify' finds nothing missing, create \(marker) as an empty object. To give up the bucket's records, add --force."
                    )
                }
            }, then: { next(nil) })
    }

    /// Gives up what was uploaded to a store that is lost. The leaders then upload their local logs.
    package func resetStore(force: Bool) {
        if loop.remoteSettings.isEnabled, loop.image.remote.schedule.marker == nil,
            let inherited = StoreMonitor.inheritedPrefix(in: loop.image)
        {
            return steps.send(.listDirectories(prefix: inherited)) {
                if $0.keys.isEmpty { return reset(0, force: force) }
                let reason = "The bucket is not lost: broker \(loop.nodeID) finds the cluster's objects."
                completion(MetadataError(.policyViolation, reason))
            }
        }
        guard loop.remoteSettings.isEnabled, let marker = loop.image.remote.schedule.marker,
            let history = loop.image.history
        else {
            return completion(MetadataError(.invalidRequest, "The cluster uses no object store."))
        }
        let key = BucketLayout(history.id).marker(marker)
        steps.onDataLoss { _ in
            force
                ? reset(marker, force: true)
                : findRemainingObjects(marker: key) { reset(marker, force: false, lossOfObjects: $0) }
        }.send(.get(key, nil)) { _ in
            completion(
                MetadataError(
                    .policyViolation,
                    "The bucket is not lost: broker \(loop.nodeID) finds the cluster's marker."))
        }
    }
}
