import BrokerRuntime
import Metadata
import Ports
import RemoteLog
import RemoteReads
import RemoteTransfers
import Replicas
import Vocabulary

/// Notices that a restored cluster has lost its lease: the original has deleted the point that it was restored from.
///
/// The lease object proves nothing, because the cluster writes it again when it returns. The original never deletes a
/// leased point, and a missing point without a newer one means that the bucket was moved or removed instead.
final class LeaseMonitor {
    private let loop: ControlEnvironment
    private var checkedAt: [UUID128: Instant] = [:]
    private var expired: Set<UUID128> = []

    init(loop: ControlEnvironment) { self.loop = loop }

    /// A recovered cluster has claims on its latest sources, and no lease.
    private var leased: [RemoteSource] {
        loop.image.remote.sources.dropLast(Int(loop.image.history?.recoveries ?? 0)).filter { !$0.isOwned }
    }

    var expiredSource: RemoteSource? { expired.isEmpty ? nil : leased.first { expired.contains($0.history) } }

    /// - Parameter unreadable: the sources in which a read has failed.
    func check(unreadable: Set<UUID128>) {
        for source in leased.map(loop.remote.storage.located) {
            let ageMs: Int64 = checkedAt[source.history].map { loop.now.milliseconds(since: $0) } ?? .max
            guard let point = source.point,
                ageMs >= loop.remoteSettings.leaseMs / 4 || unreadable.contains(source.history)
            else { continue }
            checkedAt[source.history] = loop.now
            check(point, of: source)
        }
    }

    private func check(_ point: String, of source: RemoteSource) {
        let points: String = BucketLayout(source.history).points
        // The next failed read repeats a check that has failed.
        let steps = BucketSteps(io: loop.remote) { _ in }
        steps.onNotFound { [unowned self] in
            steps.send(.list(prefix: points, after: points + point), at: source.url) { [unowned self] newer in
                guard !newer.keys.isEmpty, expired.insert(source.history).inserted else { return }
                loop.log(
                    .error,
                    "The lease on the original cluster's restore point has expired. Restore into a new cluster.",
                    [("history", "\(source.history)"), ("restore.point", point)])
            }
        }.send(.get(points + point, 0..<1), at: source.url) { [unowned self] _ in
            expired.remove(source.history)
        }
    }
}
