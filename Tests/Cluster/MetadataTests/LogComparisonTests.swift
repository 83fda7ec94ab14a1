import Assembly
import Controller
import Metadata
import Testing
import Vocabulary

struct LogComparisonTests {
    /// All brokers stopped in the order 1, 2, 3. The ELR holds the last `inSyncMin` of them.
    private func outage(inSyncMin: Int = 2, _ more: [(name: String, value: String?)] = []) throws -> Cluster {
        var cluster = try Cluster.replicated([("min.insync.replicas", "\(inSyncMin)")] + more)
        for id: BrokerID in [1, 2, 3] { try cluster.fence(id) }
        return cluster
    }

    private func wipe(_ id: BrokerID, in cluster: inout Cluster) throws {
        for directory in [ReplicaDirectory.emptied, Cluster.directory(id)] {
            let assignment = DirectoryAssignment(partition: try cluster.key("t"), directory: directory)
            try cluster.run(.setDirectories(id, epoch: cluster.epoch(id), [assignment]))
        }
    }

    @Test func `the longer of two candidates wins, and the incomplete one leaves the ELR`() throws {
        var cluster = try outage()
        try cluster.restart(2, 3)
        #expect(try cluster.report(2, [0: 50]) == .none)
        #expect(try cluster.report(3, [0: 100], committed: 90) == 3)
        #expect(try cluster.partition("t").eligibleLeaders == [])
        #expect(try cluster.partition("t").uncleanEpoch == nil)
    }

    @Test func `replicas that lost cached writes elect the best, although the topic no longer caches`() throws
    {
        var cluster = try outage(inSyncMin: 1)
        try cluster.restart(3)
        for atMs: Int64 in [0, 5000] {
            #expect(try cluster.report(3, [0: 50], committed: 90, .lostCache, atMs: atMs) == .none)
        }
        try cluster.restart(1, 2)
        try cluster.report(2, [0: 70], .lostCache)
        #expect(try cluster.report(1, [0: 60], .lostCache) == 2)
        #expect(try cluster.partition("t").uncleanEpoch != nil)
    }

    @Test func `one replica's cached writes do not excuse the loss of another's fsynced records`() throws {
        var cluster = try outage(inSyncMin: 1)
        try cluster.restart(1, 2, 3)
        try wipe(3, in: &cluster)
        try cluster.report(3, [:], committed: 90, .refilling)
        try cluster.report(1, [0: 50])
        for atMs: Int64 in [0, 5000] {
            #expect(try cluster.report(2, [0: 50], .lostCache, atMs: atMs) == .none)
        }
    }

    @Test func `without candidates, a deposed leader's newer epoch does not beat a replica that was in sync`()
        throws
    {
        var cluster = try outage([("write.caching", "true")])
        try cluster.restart(1, 2, 3)
        try cluster.report(1, [0: 50, 1: 55])
        try cluster.report(2, [0: 70], .lostCache)
        #expect(try cluster.report(3, [0: 40], .lostCache) == 2)
    }

    @Test(
        arguments: [[1, 2, 3], [1, 3, 2], [2, 1, 3], [2, 3, 1], [3, 1, 2], [3, 2, 1]] as [[BrokerID]],
        [1, 2] as [BrokerID])
    func `a shortened last leader decides between a complete replica and a deposed leader`(
        order: [BrokerID], deposed: BrokerID
    ) throws {
        var cluster = try outage(inSyncMin: 1, [("write.caching", "true")])
        try cluster.restart(1, 2, 3)
        for id in order {
            try cluster.report(id, id == deposed ? [0: 50, 1: 55] : [0: id == 3 ? 60 : 70], .lostCache)
        }
        #expect(try cluster.partition("t").leader == (deposed == 1 ? 2 : 1))
    }

    @Test func `without candidates, an election waits for a broker that is recovering its logs`() throws {
        var cluster = try outage([("write.caching", "true")])
        try cluster.restart(1, 3)
        var slow = Cluster.broker(2, nil, true, false, UInt64(cluster.log.count))
        slow.features = FeatureRange.served
        try cluster.run(.registerBroker(slow))
        try cluster.report(1, [0: 50])
        for atMs: Int64 in [0, 9000] {
            #expect(try cluster.report(3, [0: 60], .lostCache, atMs: atMs) == .none)
        }
        try cluster.unfence(2)
        #expect(try cluster.report(3, [0: 60], .lostCache, atMs: 9500) == .none)
        #expect(try cluster.report(2, [0: 70], .lostCache, atMs: 9500) == 2)
    }

    @Test(
        arguments: [(end: 40, committed: 0, leader: 2), (90, 0, 2), (90, 70, 1)]
            as [(end: Int64, committed: Offset, leader: BrokerID)])
    func `without a common epoch, a newer log beats the ELR only if it can be a continuation`(
        end: Int64, committed: Offset, leader: BrokerID
    ) throws {
        var cluster = try outage([("write.caching", "true")])
        try cluster.restart(1, 2, 3)
        try cluster.report(1, [1: end], committed: committed)
        try cluster.report(2, [0: 70], committed: 70, .lostCache)
        #expect(try cluster.report(3, [0: 70], committed: 70, .lostCache) == leader)
    }

    @Test func `without candidates, a broker outside the ELR is awaited while it recovers`() throws {
        var cluster = try outage([("write.caching", "true")])
        try cluster.restart(2, 3)
        cluster.markLost(1)
        cluster.controller.startingBrokers = [1]
        for atMs: Int64 in [0, 9000] {
            for id: BrokerID in [2, 3] {
                #expect(try cluster.report(id, [0: 60], .lostCache, atMs: atMs) == .none)
            }
        }
        cluster.controller.startingBrokers = []
        #expect(try cluster.report(3, [0: 60], .lostCache, atMs: 9500) == 2)
    }

    @Test func `without candidates, the wait begins when the last ELR member reports`() throws {
        var cluster = try outage([("write.caching", "true")])
        try cluster.restart(2, 3)
        cluster.markLost(1)
        for atMs: Int64 in [0, 9000] { try cluster.report(3, [0: 60], .lostCache, atMs: atMs) }
        #expect(try cluster.report(2, [0: 50], .lostCache, atMs: 9000) == .none)
        #expect(try cluster.report(2, [0: 50], .lostCache, atMs: 14000) == 3)
    }

    @Test func `a single restarted candidate waits for absent replicas, but not for ever`() throws {
        var cluster = try outage()
        try cluster.restart(3)
        #expect(try cluster.report(3, [0: 50]) == .none)
        #expect(try cluster.report(3, [0: 50], atMs: 4999) == .none)
        #expect(try cluster.report(3, [0: 50], atMs: 5000) == 3)
    }

    @Test func `an election that relies on one restarted replica is recorded as unverified`() throws {
        var cluster = try outage()
        try cluster.restart(3)
        for atMs: Int64 in [0, 5000] { try cluster.report(3, [0: 50], atMs: atMs) }
        let state = try cluster.partition("t")
        #expect(state.unverifiedEpoch == state.leaderEpoch && state.uncleanEpoch == nil)
        #expect(try cluster.reloadedImage().partitions[cluster.key("t")] == state)
        var change = PartitionChange(partitionEpoch: 1)
        (change.uncleanEpoch, change.unverifiedEpoch) = (3, 4)
        let record = MetadataRecord.partitionChanged(try cluster.key("t"), change)
        #expect(try MetadataRecord(decoding: record.encode()) == record)
    }

    @Test func `a second candidate, a running one or the reports of all replicas verify an election`() throws
    {
        var (two, running, all) = (try outage(), try outage(), try outage(inSyncMin: 1))
        try two.restart(2, 3)
        for id: BrokerID in [2, 3] { try two.report(id, [0: 50]) }
        try running.unfence(3)
        try running.report(3, [0: 50], .verified)
        try all.restart(1, 2, 3)
        for id: BrokerID in [1, 2, 3] { try all.report(id, [0: 50]) }
        for state in try [two.partition("t"), running.partition("t"), all.partition("t")] {
            #expect(state.leader != .none && state.unverifiedEpoch == nil)
        }
    }

    @Test(arguments: [(500_000, 501_000), (1 << 30, nil)] as [(Int32, Int32?)])
    func `an election passes the epochs that another recovery has left in the log`(
        last: Int32, raised: Int32?
    ) throws {
        var cluster = try outage()
        try cluster.unfence(3)
        let next = try cluster.partition("t").leaderEpoch.value + 1
        #expect(try cluster.report(3, [0: 50, last: 60], .verified) == 3)
        #expect(try cluster.partition("t").leaderEpoch.value == raised ?? next)
    }

    @Test func `a candidate that never restarted does not wait`() throws {
        var cluster = try outage()
        try cluster.unfence(3)
        #expect(try cluster.report(3, [0: 50], .verified) == 3)
    }

    @Test func `a report from before a restart does not count`() throws {
        var cluster = try outage()
        try cluster.restart(2)
        try cluster.report(2, [0: 100])
        try cluster.restart(2, 3)
        #expect(try cluster.report(3, [0: 90]) == .none)
    }

    @Test func `a replica outside the ELR wins if its log extends the only candidate's`() throws {
        var cluster = try outage(inSyncMin: 1)
        try cluster.restart(1, 2, 3)
        try cluster.report(3, [0: 50])
        try cluster.report(1, [0: 80])
        #expect(try cluster.report(2, [0: 80, 1: 100]) == 2)
    }

    @Test func `an uncommitted tail of a newer epoch does not beat the candidate, and a committed one does`()
        throws
    {
        for (committed, leader): (Offset, BrokerID) in [(80, 3), (81, 2)] {
            var cluster = try outage(inSyncMin: 1)
            try cluster.restart(1, 2, 3)
            try cluster.report(3, [0: 100], committed: 70)
            try cluster.report(1, [0: 80])
            #expect(try cluster.report(2, [0: 80, 1: 120], committed: committed) == leader)
        }
    }

    @Test func `a far older log does not beat a candidate that forgot its high watermark`() throws {
        var cluster = try outage()
        try cluster.restart(1, 2, 3)
        try cluster.report(1, [0: 100], committed: 100)
        try cluster.report(2, [20: 1000])
        #expect(try cluster.report(3, [20: 1000]) == 2)
    }

    @Test func `when the only candidate was wiped, all other replicas must report`() throws {
        var cluster = try outage(inSyncMin: 1)
        try cluster.restart(1, 3)
        try wipe(3, in: &cluster)
        try cluster.report(3, [:])
        try cluster.report(1, [0: 90])
        #expect(try cluster.report(1, [0: 90], atMs: 60_000) == .none)
        try cluster.restart(2)
        #expect(try cluster.report(2, [0: 100], atMs: 60_000) == 2)
    }

    @Test(arguments: [LogReport.Condition.droppedTail, .refilling])
    func `without a candidate, torn writes leave a leader, but two unfinished copies do not`(
        condition: LogReport.Condition
    ) throws {
        var cluster = try outage(inSyncMin: 1)
        try cluster.restart(1, 2, 3)
        try cluster.report(3, [:], committed: 90, .corrupt)
        try cluster.report(1, [0: 90], condition)
        #expect(try cluster.report(2, [0: 100], condition) == (condition == .droppedTail ? 2 : .none))
    }

    @Test func `a known loss is left to the operator, whose election takes the longest log`() throws {
        var cluster = try outage(inSyncMin: 1)
        try cluster.restart(1, 2, 3)
        try cluster.report(3, [:], committed: 120, .corrupt)
        try cluster.report(1, [0: 90])
        #expect(try cluster.report(2, [0: 100]) == .none)
        try cluster.run(.electLeaders(nil, unclean: true))
        let state = try cluster.partition("t")
        #expect(state.leader == 2 && state.uncleanEpoch == state.leaderEpoch)
        #expect(try cluster.reloadedImage() == cluster.image)
    }

    @Test func `an election in place of the only candidate, which is corrupt, is unverified`() throws {
        var cluster = try outage(inSyncMin: 1)
        try cluster.restart(1, 2, 3)
        try cluster.report(3, [:], committed: 100, .corrupt)
        try cluster.report(1, [0: 90])
        #expect(try cluster.report(2, [0: 100]) == 2)
        let state = try cluster.partition("t")
        #expect(state.unverifiedEpoch == state.leaderEpoch && state.uncleanEpoch == nil)
    }

    @Test func `a restarted candidate beside a corrupt one is unverified`() throws {
        var cluster = try outage(inSyncMin: 2)
        try cluster.restart(1, 2, 3)
        try cluster.report(3, [:], committed: 100, .corrupt)
        try cluster.report(1, [0: 90])
        #expect(try cluster.report(2, [0: 100]) == 2)
        let state = try cluster.partition("t")
        #expect(state.unverifiedEpoch == state.leaderEpoch && state.uncleanEpoch == nil)
    }

    @Test(arguments: [LogReport.Condition.refilling, .restarted])
    func `candidates that have dropped their tails confirm nothing`(second: LogReport.Condition) throws {
        var cluster = try outage(inSyncMin: 2)
        try cluster.restart(1, 2, 3)
        try cluster.report(2, [0: 20], .refilling)
        try cluster.report(3, [0: 30], second)
        #expect(try cluster.report(1, [0: 100]) == 1)
        let state = try cluster.partition("t")
        #expect(state.unverifiedEpoch == state.leaderEpoch && state.uncleanEpoch == nil)
    }

    @Test(arguments: [LogReport.Condition.droppedTail, .restarted])
    func `a torn write makes the election wait for all replicas, and raises no alarm`(
        second: LogReport.Condition
    ) throws {
        var cluster = try outage(inSyncMin: 2)
        try cluster.restart(1, 2, 3)
        try cluster.report(2, [0: 20], .droppedTail)
        #expect(try cluster.report(3, [0: 30], second) == .none)
        #expect(try cluster.report(1, [0: 100]) == 1)
        #expect(try cluster.partition("t").unverifiedEpoch == nil)
    }

    @Test func `unclean elections wait too, so a stale replica that starts first does not win`() throws {
        var cluster = try outage([("unclean.leader.election.enable", "true")])
        try cluster.restart(1)
        #expect(try cluster.report(1, [0: 10]) == .none)
        #expect(try cluster.report(1, [0: 10], atMs: 5000) == 1)
        #expect(try cluster.partition("t").uncleanEpoch != nil)
    }

    /// A leader that has committed new records since is kept, so one follower's word never costs the others any.
    @Test(arguments: [false, true]) func `a refusal demotes the leader`(hasCommittedSince: Bool) throws {
        var cluster = try outage(inSyncMin: 1)
        try cluster.restart(3)
        try cluster.report(3, [0: 50])
        #expect(try cluster.report(3, [0: 50], atMs: 5000) == 3)
        try cluster.restart(2)
        #expect(try cluster.report(2, [0: 100], committed: 100, .refusedTruncation) == .none)
        #expect(
            try cluster.report(3, [0: 50, 4: 60], committed: hasCommittedSince ? 60 : 50, .verified) == .none)
        #expect(
            try cluster.report(2, [0: 100], committed: 100, .refusedTruncation) == (hasCommittedSince ? 3 : 2)
        )
        #expect(try (cluster.partition("t").uncleanEpoch != nil) == hasCommittedSince)
    }

    @Test func `two recoveries of one cluster use different leader epochs`() throws {
        let cluster = try Cluster.replicated()
        let (loss, topic) = (MajorityLoss(cluster.image, lost: [1]), try cluster.key("t").topic)
        let epochs = [5, 900].map {
            loss.image(historyID: UUID128(high: 5, low: $0)).partition(topic, 0)?.leaderEpoch
        }
        #expect(epochs[0] != epochs[1])
    }

    @Test func `a partial copy waits for an offline replica, and its election completes the move`()
        throws
    {
        var cluster = try Cluster.replicated([("unclean.leader.election.enable", "true")])
        let key = try cluster.key("t")
        try cluster.run(
            .reassignPartitions([.init(topic: "t", partition: 0, replicas: [3])], allowsFactorChange: true))
        try cluster.handOver()
        try cluster.run(
            .setDirectories(
                3, epoch: cluster.epoch(3), [.init(partition: key, directory: ReplicaDirectory.lost)]))
        try cluster.run(
            .reassignPartitions([.init(topic: "t", partition: 0, replicas: [1])], allowsFactorChange: true))
        for time: Int64 in [0, 5000] { try cluster.report(1, [:], atMs: time) }
        #expect(try cluster.partition("t").leader == .none)
        try cluster.report(3, [:], atMs: 5000)
        #expect(try cluster.partition("t").leader == .none)
        try cluster.run(
            .setDirectories(
                3, epoch: cluster.epoch(3), [.init(partition: key, directory: Cluster.directory(3))]))
        #expect(try cluster.report(1, [0: 5], atMs: 10_000) == 1)
        #expect(try cluster.partition("t").replicas == [1])
    }

    @Test func `an unclean election prefers a remounted volume to a partial copy`() throws {
        var cluster = try Cluster.replicated()
        let old = try cluster.partition("t")
        var state = old
        (state.leader, state.isr, state.adding, state.removing) = (.none, [], [1], [3])
        (state.leaderEpoch, state.directories[1]) = (1, ReplicaDirectory.emptied)
        let change = try #require(PartitionChange(from: old, to: state))
        cluster.append([.partitionChanged(try cluster.key("t"), change)])
        try cluster.fence(3)
        try cluster.report(1, [0: 5])
        #expect(try cluster.report(2, [0: 100]) == .none)
        try cluster.run(.electLeaders(nil, unclean: true))
        state = try cluster.partition("t")
        #expect(state.leader == 2 && state.directories[1] == ReplicaDirectory.unassigned)
        #expect(state.uncleanEpoch == state.leaderEpoch)
    }

    @Test func `after a majority loss the survivor commits alone, until its ISR has grown`() throws {
        var cluster = try Cluster.replicated()
        try cluster.create(NewTopic(name: "gone", assignments: [(0, [1, 2])]))
        let loss = MajorityLoss(cluster.image, lost: [1, 2])
        #expect(loss.inSync.map(\.topic) == ["t"] && loss.unavailable.map(\.topic) == ["gone"])
        cluster.controller = Controller(
            image: loss.image(historyID: UUID128(high: 5, low: 5)), seed: 1, catalogues: .all)
        #expect(cluster.image.history?.recoveries == 1)
        try cluster.restart(3)
        #expect(try cluster.report(3, [0: 100]) == 3)
        #expect(try cluster.partition("t").requiredInSync(2) == 1)
        #expect(try cluster.reloadedImage() == cluster.image)

        try cluster.restart(2)
        let state = try cluster.partition("t")
        let proposal = PartitionProposal(
            partition: try cluster.key("t"), leaderEpoch: state.leaderEpoch,
            partitionEpoch: state.partitionEpoch,
            isr: [(2, -1), (3, -1)])
        try cluster.run(.alterPartitions(3, epoch: cluster.epoch(3), [proposal]))
        try cluster.fence(2)
        #expect(try cluster.partition("t").requiredInSync(2) == 2)
    }

    @Test func `with write caching, the high watermark of a lost log does not need the operator`() throws {
        var cluster = try outage([("write.caching", "true")])
        try cluster.restart(1, 2, 3)
        try wipe(3, in: &cluster)
        try cluster.report(3, [:], committed: 90, .refilling)
        try cluster.report(1, [0: 50], .lostCache)
        #expect(try cluster.report(2, [0: 60], .lostCache) == 2)
        #expect(try cluster.partition("t").uncleanEpoch != nil)
    }

    @Test func `a remounted volume that wins the operator's election keeps the leadership`() throws {
        var cluster = try outage(inSyncMin: 1)
        try cluster.restart(2, 3)
        try wipe(2, in: &cluster)
        try cluster.report(2, [0: 100], .refilling)
        #expect(try cluster.report(3, [0: 50]) == .none)
        try cluster.run(.electLeaders(nil, unclean: true))
        #expect(try cluster.partition("t").leader == 2)
    }
}
