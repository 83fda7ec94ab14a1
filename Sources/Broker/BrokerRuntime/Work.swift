package import Partitions
import Synchronization

/// Work too long for a loop, where others wait: unpacking and packing batches, reading files that may not be in memory.
///
/// The host runs it on a pool, a step of each in turn, so that who asks for much delays nobody else; then it comes back to
/// the loop that asked (`Mail`). One thread has it at a time.
package protocol Work: AnyObject, Sendable {
    /// Does the next part: some milliseconds, a large batch at most.
    /// - Returns: whether there is more to do.
    func step() -> Bool
}

/// Whose work it is. What is left of it when its connection closes is dropped.
package final class WorkClient: Sendable {
    private let isGone = Atomic(false)

    package init() {}
    package var hasLeft: Bool { isGone.load(ordering: .relaxed) }
    func leave() { isGone.store(true, ordering: .relaxed) }
}

/// Which threads run a piece of work. Each log directory has its own, so that a hung disk delays no other.
package enum WorkPlace: Sendable {
    case shared
    /// Parsing and validation, whose cost users choose.
    case validation
    /// Background work and reads.
    case maintenance(BrokerDisk)
    /// What commits wait for.
    case appends(BrokerDisk)

    /// A data loop has at most this many pieces of work in `appends` of one directory.
    package static let appendsPerLoopMax = 6

    /// Work on several directories must not tie up the threads of one while it waits for another.
    package init(maintaining disks: [BrokerDisk]) {
        self = disks.first.flatMap { first in disks.allSatisfy { $0 === first } ? .maintenance(first) : nil } ?? .shared
    }

    package var disk: BrokerDisk? {
        switch self {
        case .shared, .validation: nil
        case .maintenance(let disk), .appends(let disk): disk
        }
    }
}

package struct WorkRequest: Sendable {
    package let place: WorkPlace
    package let work: any Work
    /// Nil: the broker's own, which nobody gives up.
    package let client: WorkClient?
    package let loop: LoopID

    package init(_ work: any Work, for client: WorkClient?, loop: LoopID, in place: WorkPlace = .shared) {
        self.place = place
        self.work = work
        self.client = client
        self.loop = loop
    }

    package var isWanted: Bool { !(client?.hasLeft ?? false) }
}
