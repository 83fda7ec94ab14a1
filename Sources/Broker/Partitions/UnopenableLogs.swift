package import CommitLog
import Synchronization
import Vocabulary

/// A disk's logs that failed to open or to be read, until the control loop handles that.
package final class UnopenableLogs: Sendable {
    private let logs: Mutex<[(partition: Partition, error: LogError)]> = Mutex([])

    package func add(_ partition: Partition, _ error: LogError) {
        logs.withLock { logs in
            if !logs.contains(where: { $0.partition === partition }) { logs.append((partition, error)) }
        }
    }

    package func take() -> [(partition: Partition, error: LogError)] {
        logs.withLock { exchange(&$0, with: []) }
    }
}
