import CommitLog
import Loops
import Metadata
import Ports
import RemoteLog
import Vocabulary

/// Asks a cluster to keep the objects of one of its restore points. The object holds the time at which it expires.
struct Lease {
    let point: String
    let holder: UUID128

    func renewal(in history: UUID128, on loop: ControlEnvironment) -> ObjectRequest.Operation {
        .put("\(BucketLayout(history).leases)\(point).\(holder)", Self.contents(on: loop))
    }

    fileprivate static func contents(on loop: ControlEnvironment) -> [UInt8] {
        ChecksummedFile.encode {
            $0.put(zigzag: loop.turn.now.timestamp.milliseconds + loop.configs.remote.leaseMs)
        }
    }

    /// A corrupt lease does not expire.
    static func expiry(in bytes: [UInt8]) -> Timestamp {
        Timestamp(milliseconds: ChecksummedFile.decode(bytes) { try $0.zigzag64() } ?? .max)
    }

    static func parse(key: String) -> Lease? {
        let parts = BucketLayout.fileName(of: key).split(separator: ".").map(String.init)
        return parts.count == 2 ? UUID128(parts[1]).map { Lease(point: parts[0], holder: $0) } : nil
    }
}

/// Renews the cluster's heartbeat, and a restored cluster's leases until it owns its sources.
final class LeaseKeeper {
    private let loop: ControlEnvironment
    private var renewedAt: [UUID128: Instant] = [:]
    private var heartbeatAt: Instant?
    private var failureLine: RepeatedLine = RepeatedLine()

    init(loop: ControlEnvironment) { self.loop = loop }

    private func isDue(_ last: Instant?) -> Bool {
        last.map { loop.now.milliseconds(since: $0) >= loop.configs.remote.leaseMs / 4 } ?? true
    }

    /// An idle cluster writes no restore points, so only this tells a restored copy that the original still runs.
    func sendHeartbeatIfDue() {
        guard isDue(heartbeatAt), let history = loop.image.history else { return }
        heartbeatAt = loop.now
        loop.remote.send(.put(BucketLayout(history.id).heartbeat, Lease.contents(on: loop))) {
            [unowned self] in
            if case .failure = $0 { heartbeatAt = nil }
        }
    }

    @_optimize(none)
    func renewIfDue() {
        for source in loop.image.remote.sources where !source.isOwned {
            guard let point = source.point, let own = loop.image.history?.id,
                isDue(renewedAt[source.history])
            else { continue }
            renewedAt[source.history] = loop.now
            loop.remote.send(
                Lease(point: point, holder: own).renewal(in: source.history, on: loop), at: source.url
            ) { [unowned self] result in
                guard case .failure(let error) = result else { return }
                renewedAt[source.history] = nil
                guard failureLine.occurred(at: loop.now) != nil else { return }
                loop.log(
                    .warning,
                    "Cannot renew the lease on the restore point. If the original cluster runs, it may delete restored data.",
                    [("history", "\(source.history)"), ("reason", "\(error)")])
            }
        }
    }
}
