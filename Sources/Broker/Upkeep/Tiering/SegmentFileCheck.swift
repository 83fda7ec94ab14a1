import HashTreeCollections
import Loops
import Metadata
import Partitions
import RemoteLog
import Vocabulary

/// Checks that a sole replica has all its segment files, before `topic disable-tiering` gives up the other copy.
final class SegmentFileCheck {
    private let loop: ControlEnvironment
    private var lacksFile: [TopicIDPartition: Bool] = [:]
    private var running: Set<TopicIDPartition> = []
    private(set) var problem: String?

    init(loop: ControlEnvironment) { self.loop = loop }

    func hasPassed(_ partition: Partition) -> Bool {
        !applies(to: partition) || lacksFile[partition.key] == false
    }

    private func applies(to partition: Partition) -> Bool {
        loop.image.partitions[partition.key]?.replicas.count == 1 && partition.tier.log?.manifest != nil
    }

    /// - Parameter partitions: all whose topic has `remote.storage.download`.
    @_optimize(none)
    func check(_ partitions: [Partition]) {
        let keys = Set(partitions.map(\.key))
        (lacksFile, problem) = (lacksFile.filter { keys.contains($0.key) }, nil)
        for partition in partitions where applies(to: partition) {
            if lacksFile[partition.key] == true {
                problem =
                    "\(partition.id): a segment file is missing; see 'Recover a sole replica' in the manual"
            }
            guard running.insert(partition.key).inserted else { continue }
            loop.remote.run(in: .maintenance(partition.disk)) { _ in
                try? partition.tier.lacksSegmentFile()
            } completion: { [unowned self] (result: Result<Bool?, RemoteError>) in
                running.remove(partition.key)
                lacksFile[partition.key] = try? result.get()
            }
        }
    }
}
