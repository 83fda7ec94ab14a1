package import BrokerRuntime
import Synchronization

/// Adds each fsync to the broker's metrics, which are created after the sync pools.
package final class SyncNumbers: Sendable {
    private let metrics = Mutex<Metrics?>(nil)

    package init() {}

    package func report(to metrics: Metrics) { self.metrics.withLock { $0 = metrics } }

    package var observer: @Sendable (_ targets: Int, _ nanoseconds: Int64, _ failed: Bool) -> Void {
        { [self] targets, nanoseconds, failed in
            metrics.withLock { $0 }?.update { counters in
                counters.rounds += 1
                counters.targets += UInt64(targets)
                counters.nanoseconds += UInt64(max(0, nanoseconds))
                if failed { counters.failures += 1 }
            }
        }
    }
}
