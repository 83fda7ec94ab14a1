import Metadata
import Ports
import RemoteLog
import Vocabulary

/// A cluster's notice that it has taken over another history, and uses objects of it. Unlike a lease, it does not
/// expire. While two clusters claim a history, neither deletes anything there.
struct HistoryClaim {
    private let source: RemoteSource
    private let holder: UUID128
    /// The claims of these histories are this cluster's own.
    private let lineage: Set<String>
    private let steps: BucketSteps

    init(on source: RemoteSource, by holder: UUID128, sources: [RemoteSource], _ steps: BucketSteps) {
        (self.source, self.holder, self.steps) = (source, holder, steps)
        lineage = Set(([holder] + sources.map(\.history)).map { "\($0)" })
    }

    private var prefix: String { BucketLayout(source.history).claims }
    private var key: String { prefix + "\(holder)" }

    /// - Parameter next: receives the key of another cluster's claim, if there is one.
    func findRival(then next: @escaping (String?) -> Void) {
        if Canary.ignoresClaims.isChosen { return next(nil) }
        steps.list(prefix, at: source.url, where: { !lineage.contains(BucketLayout.fileName(of: $0)) }) {
            next($0.first)
        }
    }

    /// Call before `findRival`, so that at least one of two clusters sees the other.
    func write(then next: @escaping () -> Void) {
        // The operator may have closed the original's bucket to writes.
        steps.onRefusal(next).send(.put(key, []), at: source.url) { _ in next() }
    }

    /// Objects that were moved have the holder's claim or lease with them. Others are another copy of the history,
    /// which may be the one that its cluster uses.
    /// - Parameter next: receives the key of the claim, if there are records without either.
    func findMissing(then next: @escaping (String?) -> Void) {
        let (layout, isOwn) = (BucketLayout(source.history), { (key: String) in key.hasSuffix("\(holder)") })
        steps.list(prefix, at: source.url, where: isOwn) { claims in
            guard claims.isEmpty else { return next(nil) }
            steps.list(layout.leases, at: source.url, where: isOwn) { leases in
                steps.send(.listDirectories(prefix: layout.topics), at: source.url) {
                    next(leases.isEmpty && !$0.keys.isEmpty ? key : nil)
                }
            }
        }
    }

    /// Keeps the claim while the history has records, and then removes it.
    func renew(then next: @escaping (_ rival: String?) -> Void) {
        steps.send(.listDirectories(prefix: BucketLayout(source.history).topics), at: source.url) { topics in
            steps.list(prefix, at: source.url, where: { _ in true }) { keys in
                if topics.keys.isEmpty {
                    return steps.onRefusal { next(nil) }.delete(keys[...], at: source.url) { next(nil) }
                }
                if keys.contains(key) { return findRival(then: next) }
                write { findRival(then: next) }
            }
        }
    }
}
