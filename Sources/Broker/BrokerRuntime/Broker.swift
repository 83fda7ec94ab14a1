import CommitLog
package import Partitions
import Synchronization
package import Vocabulary

/// One broker: what its loops share. Each part guards itself; there is no lock over the whole.
///
/// Made by `BrokerStart`, which opens the directories first.
package final class Broker: Sendable {
    package let config: BrokerConfig
    package let clusterID: String
    /// The log directories, in the order of `log.dirs`. The first holds the metadata log too.
    package let disks: [BrokerDisk]
    package let topology: SharedTopology
    package let metrics = Metrics()
    package let memory: MemoryMonitor
    package let rootLogger = RootLogger()
    package let quorum: QuorumShared
    package let readiness: Readiness
    package let health: NodeHealth
    package let clock: ClusterClock
    package let admin = AdminDesk()
    package let earlyCopies = EarlyCopies()
    package let throttles = ReplicationThrottles()
    package let quotas: QuotaBuckets
    package let loopLoads: LoopLoads
    package let startupSecurity: StartupSecurity = StartupSecurity()

    package init(
        config: BrokerConfig, clusterID: String, disks: [BrokerDisk], topology: Topology,
        quorum: QuorumShared = QuorumShared(), producerMemory: MemoryAccount = MemoryAccount()
    ) {
        memory = MemoryMonitor(producers: producerMemory, budget: config.memoryBudget)
        if let tails = disks.first?.tails.budget { memory.add(.writeBuffers) { (tails.usedBytes, tails.bytesMax, 0) } }
        self.quorum = quorum
        quotas = QuotaBuckets(config.quotas)
        loopLoads = LoopLoads(count: config.dataLoops)
        readiness = Readiness(of: config.nodeID, electionWaitMs: config.quorum.electionWaitMs)
        health = NodeHealth(sessionTimeoutMs: config.quorum.brokerSessionMs)
        clock = ClusterClock(toleranceMs: config.quorum.clockSkewMaxMs)
        self.config = config
        self.clusterID = clusterID
        self.disks = disks
        self.topology = SharedTopology(topology)
    }

    deinit { for disk in disks { disk.forgetPartitions() } }
}
