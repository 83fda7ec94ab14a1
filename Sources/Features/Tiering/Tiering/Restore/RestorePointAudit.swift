import BrokerRuntime
import Metadata
import RemoteLog
import Vocabulary

/// Reads the manifests of a restore point, and checks by listing that their objects exist.
final class RestorePointAudit {
    struct Damage {
        let reason: String
        /// The partition can only be restored empty. Otherwise just the reads of the missing objects fail.
        let losesAll: Bool
    }

    typealias Findings = [TopicIDPartition: Damage]

    private static let concurrency: Int = 32

    private let logs: RemoteImage
    private let sources: [RemoteSource]
    private let outer: BucketSteps
    private var completion: ((Findings) -> Void)?
    private var remaining: ArraySlice<TopicIDPartition>
    private var runningCount: Int = 0
    private var findings: Findings = [:]
    /// The keys of all packs, once they are listed.
    private var packs: Set<String>?

    init(
        of stored: StoredPoint, only keys: [TopicIDPartition]? = nil, _ steps: BucketSteps,
        completion: @escaping (Findings) -> Void
    ) {
        (logs, sources, outer, self.completion) = (stored.image.remote, stored.sources, steps, completion)
        remaining = (keys ?? stored.image.remote.uploadedPartitions)[...]
    }

    private var steps: BucketSteps {
        BucketSteps(io: outer.io) { [self] in if completion.take() != nil { outer.fail($0) } }
    }

    func advance() {
        guard packs != nil else { return listPacks() }
        while completion != nil, runningCount < Self.concurrency, let key = remaining.popFirst() {
            guard let manifest = logs[key]?.manifest else { continue }
            runningCount += 1
            check(key, manifest) { [self] in
                (findings[key], runningCount) = ($0, runningCount - 1)
                advance()
            }
        }
        if runningCount == 0 { completion.take()?(findings) }
    }

    private func listPacks() {
        let histories = Set(
            remaining.compactMap { logs[$0]?.manifest?.name }.filter { $0.pack != nil }.map(\.history))
        var found: Set<String> = []
        inSequence(sources.filter { histories.contains($0.history) }[...]) { [self] source, proceed in
            steps.list(BucketLayout(source.history).packs, at: source.url) {
                found.formUnion($0)
                proceed()
            }
        } then: { [self] in
            packs = found
            advance()
        }
    }

    private func check(
        _ key: TopicIDPartition, _ manifest: RemoteLogState.Manifest, then next: @escaping (Damage?) -> Void
    ) {
        var (walk, unseen, histories) = (ManifestWalk(), Set<String>(), Set<UUID128>())
        // The other pages of a tail remain readable, as do the segments before it.
        steps.onDataLoss { next(Damage(reason: "\($0)", losesAll: manifest.tail == nil || unseen.isEmpty)) }
            .run {
                [sources] objects throws(RemoteError) in
                objects.sources = sources
                try walk.run(RemoteIndex(key, manifest, objects)) { name, kind in
                    unseen.insert(BucketLayout.key(name, kind, of: key))
                    if name.pack == nil { histories.insert(name.history) }
                }
            } then: { [self] in
                unseen = unseen.filter { packs?.contains($0) != true }
                inSequence(sources.filter { histories.contains($0.history) }[...]) { [self] source, proceed in
                    steps.forEachPage(
                        BucketLayout(source.history).prefix(of: key), after: nil, at: source.url,
                        { keys, nextPage in
                            unseen.subtract(keys)
                            nextPage()
                        }, then: proceed)
                } then: {
                    // The manifest may have come from the cache.
                    let losesAll =
                        manifest.isBackup
                        || unseen.contains(BucketLayout.key(manifest.name, .manifest, of: key))
                    next(unseen.min().map { Damage(reason: "\($0) is missing", losesAll: losesAll) })
                }
            }
    }
}
