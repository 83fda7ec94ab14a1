import HashTreeCollections
import Loops
import Metadata
import Partitions
import RemoteLog
import Vocabulary

/// Checks that a sole replica has all its segment files, before `topic disable-tiering` gives up the other copy.
final class SegmentFileCheck {
    private enum State { case running, complete, incomplete }

    private let loop: ControlEnvironment
    private var states: [TopicIDPartition: State] = [:]
    private(set) var problem: String?

    init(loop: ControlEnvironment) { self.loop = loop }

    func hasPassed(_ partition: Partition) -> Bool {
        loop.image.partitions[partition.key]?.replicas.count != 1 || partition.tier.log?.manifest == nil
            || states[partition.key] == .complete
    }

    /// - Parameter partitions: all whose topic has `remote.storage.download`.
    @_optimize(none)
    func check(_ partitions: [Partition]) {
        let keys = Set(partitions.map(\.key))
        (states, problem) = (states.filter { keys.contains($0.key) }, nil)
        for partition in partitions where !hasPassed(partition) && states[partition.key] != .running {
            if states[partition.key] == .incomplete {
                problem =
                    "\(partition.id): a segment file is missing; see 'Recover a sole replica' in the manual"
            }
            states[partition.key] = .running
            loop.remote.run(in: .maintenance(partition.disk), { _ in try? partition.tier.lacksSegmentFile() })
            {
                [unowned self] (result: Result<Bool?, RemoteError>) in
                states[partition.key] = (try? result.get()).map { $0 ? .incomplete : .complete }
            }
        }
    }
}
