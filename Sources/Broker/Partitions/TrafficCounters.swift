import Synchronization
import Vocabulary

/// The record batch bytes of one topic or client id. Any loop may add to them.
package final class TrafficCounters: Sendable {
    package struct Totals: Equatable, Sendable {
        package var produced: UInt64 = 0
        package var fetched: UInt64 = 0
        package var replicated: UInt64 = 0

        package init(produced: UInt64 = 0, fetched: UInt64 = 0, replicated: UInt64 = 0) {
            (self.produced, self.fetched, self.replicated) = (produced, fetched, replicated)
        }
    }

    private let produced = Atomic<UInt64>(0)
    private let fetched = Atomic<UInt64>(0)
    private let replicated = Atomic<UInt64>(0)

    package init() {}

    package func addProduced(_ bytes: Int) { produced.wrappingAdd(UInt64(bytes), ordering: .relaxed) }
    package func addFetched(_ bytes: Int) { fetched.wrappingAdd(UInt64(bytes), ordering: .relaxed) }
    package func addReplicated(_ bytes: Int) { replicated.wrappingAdd(UInt64(bytes), ordering: .relaxed) }

    package var totals: Totals {
        Totals(
            produced: produced.load(ordering: .relaxed), fetched: fetched.load(ordering: .relaxed),
            replicated: replicated.load(ordering: .relaxed))
    }
}
