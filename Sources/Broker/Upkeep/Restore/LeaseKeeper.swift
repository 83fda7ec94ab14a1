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
        .put(
            "\(BucketLayout(history).leases)\(point).\(holder)",
            ChecksummedFile.encode {
                $0.put(zigzag: loop.turn.now.timestamp.milliseconds + loop.configs.remote.leaseMs)
            })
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

/// Renews a restored cluster's leases until it owns its sources.
final class LeaseKeeper {
    private let loop: ControlEnvironment
    private var renewedAt: [UUID128: Instant] = [:]
    private var failureLine: RepeatedLine = RepeatedLine()

    init(loop: ControlEnvironment) { self.loop = loop }

    @_optimize(none)
    func renewIfDue() {
        for source in loop.image.remote.sources where !source.isOwned {
            guard let point = source.point, let own = loop.image.history?.id,
                renewedAt[source.history].map({
                    loop.now.milliseconds(since: $0) >= loop.configs.remote.leaseMs / 4
                }) ?? true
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
