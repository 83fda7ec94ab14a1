import Metadata
import Vocabulary

/// The brokers that a new controller has not heard from yet.
///
/// After a full outage every broker still looks alive. If the restarted ones registered first, they would leave the
/// ISR to a dead one, which would end up as the only eligible leader. So they wait until it is fenced.
struct RollCall {
    /// A limit for very long session timeouts.
    private static let waitMaxMs: Int64 = 10_000

    private(set) var unheard: [BrokerID] = []
    private var deadline = Instant(nanoseconds: 0)

    mutating func begin(_ image: ClusterImage, at now: Instant) {
        unheard = image.brokersByID.filter { !$0.isFenced }.map(\.id)
        deadline = now.adding(milliseconds: Self.waitMaxMs)
    }

    mutating func heard(_ id: BrokerID) { unheard.removeAll { $0 == id } }

    mutating func isComplete(_ image: ClusterImage, at now: Instant) -> Bool {
        unheard.removeAll { image.broker($0)?.isFenced ?? true }
        return unheard.isEmpty || now >= deadline
    }
}
