import Metadata
import Ports
import RemoteLog
import Vocabulary

/// Deletes one partition's objects that a restore point has left behind.
struct PartitionSweep {
    let partition: TopicIDPartition
    /// The point's.
    let manifest: RemoteLogState.Manifest?
    /// Those of other points that stay, and may use objects that are older than `manifest`.
    let others: [RemoteLogState.Manifest]
    let pointID: Int64
    /// The first is this cluster's own history.
    let owned: [RemoteSource]
    /// Objects up to this metadata offset belong to earlier points that stay.
    var floor: Int64?

    private var history: UUID128 { owned[0].history }

    /// - Parameter old: the manifest of an earlier point. With it, the cost depends only on what has changed.
    func run(since old: RemoteLogState.Manifest?, _ steps: BucketSteps, then next: @escaping () -> Void) {
        // A nonce that two objects share only keeps an unused one.
        var used: Set<UInt64> = []
        var dropped: [UUID128: [String]] = [:]
        var roots = ArraySlice(
            others.map { ($0, RemoteLogState.Manifest?.none) } + (manifest.map { [($0, old)] } ?? []))
        var walk = ManifestWalk(includesPacks: false)
        let last = manifest?.metadataOffset(in: history) ?? pointID - 1
        steps.run { objects throws(RemoteError) in
            func index(_ pointer: RemoteLogState.Manifest) -> RemoteIndex {
                RemoteIndex(partition, pointer, objects)
            }
            while let (root, other) = roots.first {
                try walk.run(index(root), except: other.map(index)) { name, _ in used.insert(name.nonce) }
                (roots, walk) = (roots.dropFirst(), ManifestWalk(includesPacks: false))
            }
            guard let old, floor == nil else { return }
            try walk.run(index(old), except: manifest.map(index)) { name, kind in
                // A partial point can go back to an older manifest than that of a failed attempt before it.
                if !used.contains(name.nonce), name.history != history || name.metadataOffset <= last {
                    dropped[name.history, default: []].append(BucketLayout.key(name, kind, of: partition))
                }
            }
        } then: {
            inSequence(
                owned[...],
                { source, proceed in
                    steps.delete(dropped[source.history, default: []][...], at: source.url) {
                        let isOwn = source.history == history
                        guard isOwn || old == nil else { return proceed() }
                        let after = floor ?? old.map { $0.name.history == history ? $0.baseOffset : -1 }
                        deleteUnlisted(
                            in: source, after: after, upTo: isOwn ? last : .max, except: used, steps,
                            then: proceed)
                    }
                }, then: next)
        }
    }

    /// The manifests between the two points, and the objects of failed uploads.
    private func deleteUnlisted(
        in source: RemoteSource, after: Int64?, upTo last: Int64, except used: Set<UInt64>,
        _ steps: BucketSteps, then next: @escaping () -> Void
    ) {
        let prefix = BucketLayout(source.history).prefix(of: partition)
        steps.send(.list(prefix: prefix, after: after.map { prefix + sortableText($0 + 1) }), at: source.url)
        { page in
            deleteUnlisted(page, in: source, upTo: last, except: used, steps, then: next)
        }
    }

    private func deleteUnlisted(
        _ page: ObjectResponse, in source: RemoteSource, upTo last: Int64, except used: Set<UInt64>,
        _ steps: BucketSteps, then next: @escaping () -> Void
    ) {
        let unused = page.keys.filter { key in
            guard let offset = BucketLayout.offset(in: key), let nonce = BucketLayout.nonce(in: key) else {
                return false
            }
            return offset <= last && !used.contains(nonce)
        }
        steps.delete(unused[...], at: source.url) {
            // Keys are in the order of their offsets.
            guard page.hasMore, let after = page.keys.last, BucketLayout.offset(in: after) ?? 0 <= last else {
                return next()
            }
            steps.send(
                .list(prefix: BucketLayout(source.history).prefix(of: partition), after: after),
                at: source.url
            ) {
                deleteUnlisted($0, in: source, upTo: last, except: used, steps, then: next)
            }
        }
    }
}
