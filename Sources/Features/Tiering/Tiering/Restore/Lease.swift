import BrokerRuntime
import CommitLog
import Metadata
import Ports
import RemoteLog
import RemoteTransfers
import Replicas
import Vocabulary

/// Asks a cluster to keep the objects of one of its restore points. The object holds the time at which it expires.
struct Lease {
    let point: String
    let holder: UUID128

    func key(in history: UUID128) -> String { "\(BucketLayout(history).leases)\(point).\(holder)" }

    func renewal(in history: UUID128, on loop: ControlEnvironment) -> ObjectRequest.Operation {
        .put(key(in: history), Self.contents(on: loop))
    }

    /// - Parameter url: where a heartbeat is written, so that a copy of the bucket can be recognised.
    static func contents(on loop: ControlEnvironment, url: String? = nil) -> [UInt8] {
        ChecksummedFile.encode {
            $0.put(zigzag: loop.turn.now.timestamp.milliseconds + loop.remoteSettings.leaseMs)
            if let url { $0.put(url) }
        }
    }

    static func url(inHeartbeat bytes: [UInt8]) -> String? {
        ChecksummedFile.decode(bytes) { input -> String in
            _ = try input.zigzag64()
            return try input.string()
        }
    }

    /// A corrupt lease does not expire.
    static func expiry(in bytes: [UInt8]) -> Timestamp {
        Timestamp(milliseconds: ChecksummedFile.decode(bytes) { try $0.zigzag64() } ?? .max)
    }

    /// Reads a history's leases, and deletes those that have expired or whose holder is among `replaced`.
    static func readAll(
        of source: RemoteSource, replaced: [UUID128], on loop: ControlEnvironment, _ steps: BucketSteps,
        then next: @escaping ([(lease: Lease, expiry: Timestamp)]) -> Void
    ) {
        var found: [(lease: Lease, expiry: Timestamp)] = []
        steps.list(BucketLayout(source.history).leases, at: source.url) { keys in
            inSequence(keys[...]) { key, proceed in
                // Its holder may have released it since the listing.
                steps.onNotFound(proceed).send(.get(key, nil), at: source.url) { response in
                    let parts = BucketLayout.fileName(of: key).split(separator: ".").map(String.init)
                    guard parts.count == 2, let holder = UUID128(parts[1]), !Canary.ignoresLeases.isChosen
                    else { return proceed() }
                    let expiry = Self.expiry(in: response.bytes)
                    guard expiry >= loop.turn.now.expiryTime, !replaced.contains(holder) else {
                        return steps.delete([key], at: source.url, then: proceed)
                    }
                    found.append((Lease(point: parts[0], holder: holder), expiry))
                    proceed()
                }
            } then: {
                next(found)
            }
        }
    }
}
