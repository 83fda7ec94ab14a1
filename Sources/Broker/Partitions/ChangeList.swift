package import Metadata
import Synchronization

/// The partitions of one disk that need a visit, so that idle ones cost nothing. Keys keep no partition alive.
package final class ChangeList: Sendable {
    private let keys: Mutex<[TopicIDPartition]> = Mutex([])

    func add(_ partition: Partition) { keys.withLock { $0.append(partition.key) } }

    /// In the order in which they were added.
    package func take() -> [TopicIDPartition] { keys.withLock { exchange(&$0, with: []) } }
}
