import BrokerRuntime
import Partitions
import Vocabulary

/// Collects one turn's leader changes for the data loops, which run the replica fetchers and coordinators.
package final class LeaderChanges {
    private let loop: ControlEnvironment
    private var followed: [LoopID: [Partition]] = [:]
    private var haveCoordinatorsMoved: Bool = false

    package init(loop: ControlEnvironment) { self.loop = loop }

    /// The partition must be fetched from another leader, or from none.
    func followedLeaderChanged(of partition: Partition) {
        followed[partition.fetcherLoop, default: []].append(partition)
    }

    func coordinatorMoved() { haveCoordinatorsMoved = true }

    package func post() {
        let early = loop.broker.earlyCopies
        if haveCoordinatorsMoved {
            haveCoordinatorsMoved = false
            // A loop that has not begun yet looks at all partitions when it does.
            for id in (0..<loop.broker.config.dataLoops).map(LoopID.init) where early.hasBegun(id) {
                loop.post(Mail(CoordinatorsMoved(), to: id))
            }
        }
        if followed.isEmpty { return }
        for (id, partitions) in followed.sorted(by: { $0.key.index < $1.key.index })
        where !early.keep(partitions, for: id) {
            loop.post(Mail(FollowerTask.follow(partitions), to: id))
        }
        followed = [:]
    }
}
