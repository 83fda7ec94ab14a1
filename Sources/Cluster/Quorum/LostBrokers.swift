import BrokerRuntime
import Metadata
import Vocabulary

/// Brokers that the leader has no connection to, and has a look at: a machine whose process is gone refuses connections at once, which is
/// known long before a session has run out.
struct LostBrokers {
    /// When it is to be looked who is lost; nil: nobody is, as far as is known.
    private(set) var nextLook: Instant?
    private var dials = [UInt64: BrokerID]()
    private var lastNumber: UInt64 = 0

    /// Told from the tokens of the quorum's own connections.
    private static let mark: UInt64 = 1 << 63
    /// A dying process may close its listener last, and so still accept the first connection.
    private static let pausesMs: ClosedRange<Int64> = 25...200
    private var pauseMs = pausesMs.lowerBound

    /// A connection has ended, or another replica leads.
    mutating func lookSoon(at now: Instant) { (nextLook, pauseMs) = (now, Self.pausesMs.lowerBound) }

    /// - Returns: what to dial.
    @_optimize(none)
    mutating func look(for brokers: [(id: BrokerID, address: PeerAddress)], at now: Instant) -> [Dial] {
        nextLook = brokers.isEmpty ? nil : now.adding(milliseconds: pauseMs)
        pauseMs = min(2 * pauseMs, Self.pausesMs.upperBound)
        return brokers.map { id, address in
            lastNumber += 1
            dials[lastNumber | Self.mark] = id
            return Dial(token: lastNumber | Self.mark, host: address.host, port: address.port)
        }
    }

    /// This replica does not lead.
    mutating func forget() { nextLook = nil }

    /// - Returns: whom the connection was to reach; nil when it was none of these.
    mutating func ended(_ token: UInt64) -> BrokerID? { dials.removeValue(forKey: token) }
}

extension ClusterImage {
    /// An address of a broker that no other has: at a load balancer's anybody may answer, or refuse.
    @_optimize(none)
    func ownAddress(of broker: BrokerRegistration) -> PeerAddress? {
        let own = broker.endpoints.first { endpoint in
            !brokers.contains { id, other in
                id != broker.id && other.endpoints.contains { $0.host == endpoint.host && $0.port == endpoint.port }
            }
        }
        return own.map { PeerAddress(host: $0.host, port: $0.port) }
    }
}
