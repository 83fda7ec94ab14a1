import Synchronization
package import Vocabulary

/// The rates at which this broker, as a leader, fills the replicas that the balancer adds.
package final class MoveThrottles: Sendable {
    /// By follower. Several partitions can share a rate.
    package typealias Rates = [BrokerID: [TopicPartition: ByteRate]]

    private let hasRates: Atomic<Bool> = Atomic(false)
    private let rates: Mutex<Rates> = Mutex([:])

    package func replace(with new: Rates) {
        rates.withLock { $0 = new }
        hasRates.store(!new.isEmpty, ordering: .relaxed)
    }

    /// Takes no lock while nothing is throttled.
    package func rates(to follower: BrokerID) -> [TopicPartition: ByteRate]? {
        hasRates.load(ordering: .relaxed) ? rates.withLock { $0[follower] } : nil
    }
}
