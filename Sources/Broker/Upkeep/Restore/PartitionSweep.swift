import Metadata
import RemoteLog
import Vocabulary

/// Deletes one partition's objects that a restore point has left behind.
struct PartitionSweep {
    let partition: TopicIDPartition
    /// The point's.
    let manifest: RemoteLogState.Manifest?
    let leased: [RemoteLogState.Manifest]
    let pointID: Int64
    /// The first is this cluster's own history.
    let owned: [RemoteSource]

    /// - Parameter old: the manifest of the last sweep. With it, the cost depends only on what has changed.
    @_optimize(none)
    func run(since old: RemoteLogState.Manifest?, _ steps: BucketSteps, then next: @escaping () -> Void) {
        // A nonce that two objects share only keeps an unused one.
        var used: Set<UInt64> = []
        var dropped: [UUID128: [String]] = [:]
        var roots = ArraySlice(
            leased.map { ($0, RemoteLogState.Manifest?.none) } + (manifest.map { [($0, old)] } ?? []))
        var walk = ManifestWalk()
        steps.run { objects throws(RemoteError) in
            func index(_ pointer: RemoteLogState.Manifest) -> RemoteIndex {
                RemoteIndex(partition, pointer, objects)
            }
            while let (root, other) = roots.first {
                try walk.run(index(root), except: other.map(index)) { name, _ in used.insert(name.nonce) }
                (roots, walk) = (roots.dropFirst(), ManifestWalk())
            }
            guard let old else { return }
            try walk.run(index(old), except: manifest.map(index)) { name, kind in
                if !used.contains(name.nonce) {
                    dropped[name.history, default: []].append(BucketLayout.key(name, kind, of: partition))
                }
            }
        } then: {
            inSequence(
                owned[...],
                { source, proceed in
                    steps.delete(dropped[source.history, default: []][...], at: source.url) {
                        deleteUnlisted(in: source, since: old, except: used, steps, then: proceed)
                    }
                }, then: next)
        }
    }

    /// The manifests between the two points, and the objects of failed uploads.
    @_optimize(none)
    private func deleteUnlisted(
        in source: RemoteSource, since old: RemoteLogState.Manifest?, except used: Set<UInt64>,
        _ steps: BucketSteps, then next: @escaping () -> Void
    ) {
        let (prefix, isOwn) = (
            BucketLayout(source.history).prefix(of: partition), source.history == owned[0].history
        )
        func offset(of manifest: RemoteLogState.Manifest) -> Int64 {
            manifest.name.history == source.history ? manifest.name.metadataOffset : -1
        }
        guard isOwn || old == nil else { return next() }
        let last = isOwn ? manifest.map(offset) ?? pointID - 1 : .max
        steps.forEachPage(
            prefix, after: old.map { prefix + sortableText(offset(of: $0) + 1) }, at: source.url,
            { keys, proceed in
                let unused = keys.filter { key in
                    guard let offset = BucketLayout.offset(in: key), let nonce = BucketLayout.nonce(in: key)
                    else { return false }
                    return offset <= last && !used.contains(nonce)
                }
                steps.delete(unused[...], at: source.url, then: proceed)
            }, then: next)
    }
}
