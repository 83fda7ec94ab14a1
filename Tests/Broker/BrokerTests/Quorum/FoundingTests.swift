import CommitLog
import Consensus
import MetadataLog
import SimulatedDisk
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Quorum

struct FoundingTests {
    @Test func `a new cluster begins when its last voter starts`() throws {
        let cluster = try QuorumHarness()
        try cluster.start(0, 1, runningForMs: 10_000)
        #expect(cluster.running.map(\.isLeader) == [false, false])
        #expect(cluster[0].replica.raft.missingFounders.map(\.id) == [2])
        try cluster.start(2, runningForMs: 5000)
        #expect(cluster.running.count(where: \.isLeader) == 1)
    }

    @Test func `two empty voters wait for the third, and join its cluster`() throws {
        let cluster = try QuorumHarness()
        try cluster.start(0, 1, 2)
        try cluster.write(3)
        let kept = cluster[2].replica.raft.lastPosition
        cluster.killAll()
        for (disk, voter) in zip(cluster.disks, cluster.voters).prefix(2) {
            disk.wipe()
            let identity = DirectoryIdentity(clusterID: "c", nodeID: voter.id, directoryID: voter.directory)
            _ = try LogDirectory.open(disk, identity: identity)
            try QuorumStorage.writeBootstrap(disk: disk, voters: cluster.voters)
        }
        try cluster.start(0, 1, runningForMs: 10_000)
        #expect(cluster.running.map(\.isLeader) == [false, false])

        try cluster.start(2, runningForMs: 5000)
        #expect(cluster.running.map(\.isLeader) == [false, false, true])
        #expect(cluster.running.map { $0.replica.raft.position(at: kept.end) } == [kept, kept, kept])
        #expect(cluster[0].stateDigest == cluster[2].stateDigest)
    }

    @Test func `the operator can found a cluster with a majority`() throws {
        let cluster = try QuorumHarness()
        cluster.settings.trustsLocalLog = true
        try cluster.start(0, 1)
        #expect(cluster.running.count(where: \.isLeader) == 1)
    }
}
