import BrokerRuntime
import Metadata
import Ports
import RemoteLog
import RemoteReads
import RemoteTransfers
import Replicas
import Vocabulary

/// Renews the cluster's heartbeat, and a restored cluster's leases until it owns its sources.
final class LeaseKeeper {
    private let loop: ControlEnvironment
    private var renewedAt: [UUID128: Instant] = [:]
    private var heartbeatAt: Instant?
    private var claimedAt: Instant?
    private var failures: [UUID128: String] = [:]
    private var failureLine: RepeatedLine = RepeatedLine()

    init(loop: ControlEnvironment) { self.loop = loop }

    var problem: String? {
        guard !failures.isEmpty, loop.image.restorePointWriter == loop.nodeID else { return nil }
        return loop.image.remote.sources.lazy.compactMap { $0.isOwned ? nil : self.failures[$0.history] }
            .first
    }

    private func isDue(_ last: Instant?) -> Bool {
        last.map { loop.now.milliseconds(since: $0) >= loop.remoteSettings.leaseMs / 4 } ?? true
    }

    /// An idle cluster writes no restore points, so only this tells a restored copy that the original still runs.
    func sendHeartbeatIfDue() {
        guard isDue(heartbeatAt), let history = loop.image.history else { return }
        heartbeatAt = loop.now
        let contents = Lease.contents(on: loop, url: loop.remoteSettings.url)
        loop.remote.send(.put(BucketLayout(history.id).heartbeat, contents)) { [unowned self] in
            if case .failure = $0 { heartbeatAt = nil }
        }
    }

    /// A recovered cluster also uses what was uploaded after the last restore point, which no lease can cover.
    private func claimRecovered() {
        guard let history = loop.image.history, isDue(claimedAt) else { return }
        claimedAt = loop.now
        for source in loop.image.remote.sources.suffix(Int(history.recoveries))
        where !source.isOwned && source.url == nil {
            loop.remote.send(.put(BucketLayout(source.history).claims + "\(history.id)", [])) {
                [unowned self] in
                if case .failure = $0 { claimedAt = nil }
            }
        }
    }

    func renewIfDue() {
        claimRecovered()
        for source in loop.image.remote.sources.map(loop.remote.storage.located) where !source.isOwned {
            guard let point = source.point, let own = loop.image.history?.id,
                isDue(renewedAt[source.history])
            else { continue }
            renewedAt[source.history] = loop.now
            loop.remote.send(
                Lease(point: point, holder: own).renewal(in: source.history, on: loop), at: source.url
            ) { [unowned self] result in
                guard case .failure(let error) = result else { return failures[source.history] = nil }
                (renewedAt[source.history], failures[source.history]) = (nil, "\(error)")
                guard failureLine.occurred(at: loop.now) != nil else { return }
                loop.log(
                    .warning,
                    "Cannot renew the lease on the restore point. If the original cluster runs, it may delete restored data.",
                    [("history", "\(source.history)"), ("reason", "\(error)")])
            }
        }
    }
}
