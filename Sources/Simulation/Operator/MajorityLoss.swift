import BrokerRuntime
import HashTreeCollections
import Metadata
import MetadataLog
import Ports
import RemoteLog
import SimulatedDisk
import Vocabulary

/// Loses all voters but one under load, recovers the survivor, and rebuilds the cluster.
///
/// The loss comes at an instant when the survivor has everything committed, so the checkers excuse nothing.
struct MajorityLoss {
    private let steps: Operator
    private let survivor: SimulatedNode
    private let lost: [SimulatedNode]

    private var cluster: Cluster { steps.cluster }
    private var world: World { steps.world }

    init(_ steps: Operator) {
        self.steps = steps
        let nodes = steps.cluster.nodes.shuffled(using: &steps.world.faults)
        (survivor, lost) = (nodes[0], Array(nodes[1...]))
    }

    func run() {
        steps.require("the survivor catches up", everyMs: 1) {
            cluster.isHealthy && survivor.probe?.logEndOffset ?? 0 >= cluster.committedEnd
        }
        for node in lost { steps.halt(node, by: .power) }
        steps.wait(upToMs: steps.options.startGapMaxMs)
        // A clean stop leaves the ISR to the lost brokers, after which only the operator can elect the survivor.
        steps.halt(survivor, by: steps.options.returnsEmptyMajority ? .kill : steps.pick([.stop, .kill]))
        guard world.failure == nil else { return }
        if steps.options.returnsEmptyMajority { return returnEmpty() }
        recover()
        steps.start(survivor)
        steps.require("a recovered broker leads all of its partitions", withinMs: 30_000) {
            guard survivor.isUp, let image = cluster.newestImage else { return false }
            return image.partitions.values.allSatisfy { $0.leader == survivor.id }
        }
        cluster.run(forMs: steps.options.loadMs)
        var voters = [survivor]
        for node in lost where world.failure == nil {
            bringBack(node)
            voters.append(node)
            steps.require("a rebuilt broker can be made a voter", everyMs: 200) {
                cluster.onOperator?(.addVoter(broker: node.number))
                cluster.run(forMs: 500)
                return steps.areVoters(voters)
            }
        }
    }

    /// The lost voters are formatted as they were on their first day, so they cannot tell that the cluster exists.
    private func returnEmpty() {
        for node in lost {
            cluster.storageChanged(on: node)
            for disk in node.disks { disk.wipe() }
            Volumes.format(node, initialVoters: steps.simulation.voters)
        }
        steps.start(lost, gapMaxMs: steps.options.startGapMaxMs)
        cluster.run(forMs: 10_000) { cluster.leader != nil }
        if let leader = cluster.leader {
            world.fail("empty voters wait for every voter", "broker \(leader.number) leads a second cluster")
        }
        steps.start(survivor)
    }

    private func recover() {
        do {
            let recovery = try QuorumRecovery(
                config: SimulatedBroker.config(survivor, steps.simulation), disk: survivor.disks[0],
                now: survivor.moment.timestamp)
            if Set(recovery.plan.lostVoters.map(\.id)) != Set(lost.map(\.id)) {
                world.fail("the recovery plan names the lost voters", "it has \(recovery.plan.lostVoters)")
            }
            var catchUp = BucketCatchUp()
            if let store = cluster.store {
                catchUp = try BucketCatchUp(recovery.image) { operation throws(ObjectError) in
                    let result = try? store.bucket.apply(
                        operation, under: store.options.url + "/", pageKeys: store.options.pageKeys)
                    return try (result ?? .success(ObjectResponse())).get()
                }
            }
            try recovery.apply(adding: catchUp.records, using: &world.faults)
        } catch { world.fail("a survivor can be recovered", "\(error)") }
        cluster.beginNewHistory()
    }

    /// Old voters return one at a time: together they would be a majority of the old history.
    private func bringBack(_ node: SimulatedNode) {
        node.hasOldHistory = true
        steps.expectRefusal(of: node, "a voter with the history from before a recovery refuses to start")
        guard world.failure == nil else { return }
        node.hasOldHistory = false
        if world.faults.once(in: 2) {
            FileDamage(node.disks[0], world).removeDirectory(Volumes.metadataDirectory)
        } else {
            for disk in node.disks { disk.wipe() }
            Volumes.format(node, initialVoters: steps.pick([0, steps.simulation.voters]))
        }
        steps.start(node)
        steps.require("a rebuilt broker joins the recovered cluster") { node.isUp }
    }
}
