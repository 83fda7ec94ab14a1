import Synchronization
import Vocabulary

/// A disk's closed logs that turned out to be corrupt, until the control loop takes them offline.
package final class UnopenableLogs: Sendable {
    private let logs: Mutex<[(partition: Partition, reason: String)]> = Mutex([])

    func add(_ partition: Partition, reason: String) {
        logs.withLock { logs in
            if !logs.contains(where: { $0.partition === partition }) { logs.append((partition, reason)) }
        }
    }

    package func take() -> [(partition: Partition, reason: String)] {
        logs.withLock { exchange(&$0, with: []) }
    }
}
