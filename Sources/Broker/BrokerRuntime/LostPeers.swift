import Synchronization
package import Vocabulary

/// The brokers whose last quorum connection to this one has just closed. Their processes have probably died,
/// and the controller is about to fence them. Written by the quorum loop, and read by the data loops.
package final class LostPeers: Sendable {
    /// Enough for a quorum election and the fencing. A broker that is not fenced by then may well be alive.
    package static let windowMs: Int64 = 1000

    private enum Peer {
        case connected(since: Instant)
        case lost(at: Instant, connectedSince: Instant)
    }

    private let peers: Mutex<[BrokerID: Peer]> = Mutex([:])

    package init() {}

    package func disconnected(_ id: BrokerID, at now: Instant) {
        peers.withLock { peers in
            let since = if case .connected(let since) = peers[id] { since } else { now }
            peers[id] = .lost(at: now, connectedSince: since)
        }
    }

    package func connected(_ id: BrokerID, at now: Instant) {
        peers.withLock { peers in
            if case .connected = peers[id] { return }
            peers[id] = .connected(since: now)
        }
    }

    /// - Parameter connectedForMs: leaves out the brokers that had been connected for a shorter time.
    package func recent(at now: Instant, connectedForMs: Int64 = 0) -> [BrokerID] {
        peers.withLock { peers in
            peers.compactMap { id, peer in
                guard case .lost(let time, let since) = peer, now < time.adding(milliseconds: Self.windowMs),
                    since.adding(milliseconds: connectedForMs) <= time
                else { return nil }
                return id
            }
        }.sorted()
    }
}
