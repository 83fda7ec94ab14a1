import BrokerRuntime
import Partitions
import Ports
import Vocabulary

/// Directories of deleted partitions: renamed already, to be removed once their delay is over.
struct DirectoryRemovals {
    private var waiting = DueList<Instant, (disk: BrokerDisk, name: String)>()

    mutating func add(_ name: String, on disk: BrokerDisk, due: Instant) { waiting.add((disk, name), at: due) }

    /// Those whose delay is over, each disk's as one piece of work.
    mutating func takeDue(at now: Instant) -> [DirectoryRemoval] {
        var removals: [DirectoryRemoval] = []
        while let ((disk, name), _) = waiting.takeNext(at: now) {
            if disk.standing == .offline { continue }
            if let removal = removals.first(where: { $0.disk === disk }) {
                removal.names.append(name)
            } else {
                removals.append(DirectoryRemoval(disk: disk, name))
            }
        }
        return removals
    }
}

/// Removes directories with all that lies in them, one a step: that can take as long as there are files.
final class DirectoryRemoval: Work, @unchecked Sendable {
    let disk: BrokerDisk
    fileprivate(set) var names: [String]
    private(set) var failures: [(name: String, error: DiskError)] = []

    fileprivate init(disk: BrokerDisk, _ name: String) {
        self.disk = disk
        names = [name]
    }

    func step() -> Bool {
        guard let name = names.popLast(), disk.standing != .offline else { return false }
        do throws(DiskError) {
            try disk.disk.removeDirectory(name)
        } catch {
            if error.reason != .notFound { failures.append((name, error)) }
        }
        return !names.isEmpty
    }
}
