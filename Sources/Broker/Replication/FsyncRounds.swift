import Journal
import Partitions
import Requests
import Vocabulary

/// Holds the fsyncs of partitions that bypass the journal, so that each covers more: until the end of the loop's turn,
/// or until their directory's next round if it has any. See `WriteBudget.roundMs`.
final class FsyncRounds {
    private struct Round {
        private(set) var partitions: [Partition] = []
        private var members: Set<ObjectIdentifier> = []

        mutating func add(_ partition: Partition) {
            if members.insert(ObjectIdentifier(partition)).inserted { partitions.append(partition) }
        }
    }

    private let loop: LoopEnvironment
    private var due: Round = Round()
    /// By log directory, each with a timer.
    private var later: [ObjectIdentifier: Round] = [:]

    init(loop: LoopEnvironment) { self.loop = loop }

    var isDue: Bool { !due.partitions.isEmpty }

    func takeDue() -> [Partition] { exchange(&due, with: Round()).partitions }

    func add(_ partition: Partition) {
        let (disk, length) = (
            ObjectIdentifier(partition.disk), partition.disk.writeBudget.roundMs * 1_000_000
        )
        if length == 0 { return due.add(partition) }
        if later[disk] == nil {
            // A multiple of the length, so that the rounds of all loops coincide.
            let start = Instant(nanoseconds: (loop.now.nanoseconds / length + 1) * length)
            loop.timers.schedule(at: start) { [unowned self] in
                for partition in later.removeValue(forKey: disk)?.partitions ?? [] { due.add(partition) }
            }
        }
        later[disk, default: Round()].add(partition)
    }
}
