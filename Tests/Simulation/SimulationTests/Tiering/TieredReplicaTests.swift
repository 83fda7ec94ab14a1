import Admin
import Client
import Messages
import Metadata
import Partitions
import SimulatedDisk
import Testing
import Vocabulary

@testable import Simulation

/// Replicas whose logs differ from the bucket.
struct TieredReplicaTests {
    private let large: [String] = numbered(25, size: 1000)

    /// Offsets 10 to 19 of a stopped broker.
    private func removeSecondSegment(_ site: ScriptedCluster) throws {
        let (path, disk) = (site.segments(in: "t-0/", on: 1)[1], site.cluster.node(1).disks[0])
        try #require(path.hasSuffix("00010.log"))
        site.cluster.allowTruncation(of: "t")
        try disk.remove(path)
        try disk.syncAll()
    }

    @Test func `a gap that the bucket cannot fill keeps the later segments`() throws {
        let site = try ScriptedCluster()
        try site.create("t", [[1]], backedUp)
        try site.write("t", Array(large[..<12]))
        try site.stopUploads(of: "t")
        try site.write("t", Array(large[12..<22]))
        try site.awaitPoint()
        site.stop(1)
        try removeSecondSegment(site)
        try site.start(1)
        #expect(try site.values("t") == Array(large[..<10] + large[20..<22]))
        #expect(site.hasLogged("the bucket has the records before offset", on: 1))
        #expect(!site.hasLogged("may include transaction markers", on: 1))
        try site.configure("t", ["remote.storage.download": "true"])
        try site.awaitStatus("only the bucket has offset 10")
    }

    @Test func `tiering stays on after a gap was replicated`() throws {
        let site = try ScriptedCluster(brokers: 2)
        try site.create("t", [[1]], backedUp)
        try site.write("t", Array(large[..<18]))
        try site.stopUploads(of: "t")
        try site.write("t", Array(large[18...]))
        for broker in [2, 1] { site.stop(broker) }
        try removeSecondSegment(site)
        for broker in [1, 2] { try site.start(broker) }
        try site.elect(2, 1, in: "t")
        try site.configure("t", ["remote.storage.download": "true"])
        try site.awaitStatus("only the bucket has offset 10")
    }

    @Test func `an unclean leader continues after the uploaded records`() throws {
        let site = try ScriptedCluster(brokers: 3)
        site.cluster.allowTruncation(of: "t")
        try site.create("t", [[1, 2]], evicted + uncleanElections)
        try site.write("t", ["both"])
        site.stop(2)
        try site.write("t", numbered(50))
        try site.awaitEviction(of: "t")
        let epoch = try #require(site.cluster.state(of: "t")?.leaderEpoch)
        site.crash(1)
        try site.start(2)
        try site.write("t", ["after"])
        try site.awaitEviction(of: "t")
        try site.start(1)
        try site.awaitFullISR(of: "t")
        #expect(try site.values("t") == ["both"] + numbered(50) + ["after"])
        let wanted = OffsetForLeaderEpochRequest.OffsetForLeaderPartition(
            partition: 0, leaderEpoch: epoch.value)
        let request = OffsetForLeaderEpochRequest(topics: [.init(topic: "t", partitions: [wanted])])
        let response = try site.command { try $0.call(request, to: .broker(BrokerID(2))) }
        #expect(response.topics[0].partitions[0].endOffset == 51)
    }

    @Test func `a download after an outage does not bring back the diverged records of a follower`() throws {
        let site = try ScriptedCluster(brokers: 3)
        site.cluster.allowTruncation(of: "t")
        try site.create("t", [[1, 2]], backedUp + uncleanElections + ["remote.log.copy.disable": "true"])
        site.stop(2)
        try site.write("t", Array(repeating: "diverged", count: 10))
        site.stop(1)
        try site.start(2)
        try site.wait("broker 2 leads") { site.cluster.state(of: "t")?.leader == BrokerID(2) }
        try site.configure("t", ["remote.log.copy.disable": "false", "local.retention.bytes": "1000"])
        try site.write("t", Array(large[..<12]))
        try site.awaitPoint()
        try site.wait("a segment is evicted") { try site.offset(.earliestLocal, in: "t") == 10 }
        site.loseBucket()
        try site.start(1)
        try site.wait("the follower fails") { site.hasLogged("Cannot load producer state", on: 1) }
        site.findBucket()
        try site.disableTiering(of: "t")
        try site.elect(1, 2, in: "t")
        #expect(try site.values("t") == Array(large[..<12]))
        #expect(site.hasOnDisk("diverged", in: "t-0", on: 1))
    }
}
