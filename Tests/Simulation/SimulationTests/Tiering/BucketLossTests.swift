import Admin
import Client
import Messages
import Metadata
import Testing
import Vocabulary

@testable import Simulation

/// After the loss of the bucket, the oldest records are on some replicas only.
struct BucketLossTests {
    private let old: [String] = numbered(20, size: 1000)

    /// Broker 1 has all records, and broker 2 is in sync without them.
    private func start(_ values: [String]? = nil) throws -> ScriptedCluster {
        let site = try ScriptedCluster(brokers: 3, ["follower.fetch.last.tiered.offset.enable": "true"])
        try site.create(
            "t", [[1]], backedUp + ["local.retention.ms": "\(hourMs)", "min.insync.replicas": "1"])
        try site.write("t", values ?? old)
        try site.awaitPoint()
        try site.elect(1, 2, in: "t")
        return site
    }

    /// The new upload takes minutes, until the limit is lifted.
    private func reset(_ site: ScriptedCluster) throws {
        try site.configure(nil, [copyRate: "200"])
        site.loseBucket()
        try site.resetBucket()
        try site.awaitStatus("broker 1 may have the only copy")
    }

    @Test func `a gap after a partial upload is reported until it is trimmed`() throws {
        let site = try start(numbered(100, size: 100))
        try reset(site)
        try site.wait("a part is uploaded") { try site.offset(.lastTiered, in: "t") > 0 }
        site.stop(1)
        try site.configure(nil, [copyRate: nil])
        try site.write("t", ["after"])
        #expect(try site.listOffset(1, in: "t").errorCode != 0, "a search by time must not skip the gap")
        let response = try site.command { try $0.call(UnregisterBrokerRequest(brokerId: 1)) }
        #expect(response.errorCode == 0)
        try site.awaitStatus("topic trim t --partition 0 --before 100")
        try site.trim("t", before: 100)
        try site.awaitPoint()
        try site.wait("uploads continue") { try site.offset(.lastTiered, in: "t") == 100 }
    }

    @Test func `a topic without uploads is uploaded again`() throws {
        let site = try start()
        try site.configure("t", ["remote.log.copy.disable": "true", "local.retention.ms": "-2"])
        try reset(site)
        #expect(
            try site.refusal { try site.configure(nil, ["log.cleanup.policy": "compact"]) }.contains(
                "tiered topic t"))
        try site.configure(nil, [copyRate: nil])
        try site.awaitStatus("only copy", isShown: false)
        try site.elect(2, 1, in: "t")
        #expect(try site.values("t") == old)
    }

    @Test(arguments: [false, true])
    func `a follower that ends before its leader's start keeps its log until the reset`(lacksOnlyMarker: Bool)
        throws
    {
        let site = try start()
        site.stop(1)
        try site.write("t", ["evicted"], at: site.nowMs - 2 * hourMs)
        try site.awaitPoint()
        try site.awaitEviction(of: "t")
        if lacksOnlyMarker {
            site.bucket.remove { $0.contains("/cluster/marker-") }
        } else {
            site.loseBucket()
        }
        try site.start(1)
        try site.wait("the follower warns") { site.hasLogged("A follower may have the only copy", on: 1) }
        #expect(site.hasOnDisk(old[0], in: "t-0/", on: 1))
        #expect(try site.refusal { try site.resetBucket() }.contains("t-0 on broker 1"))
        try site.resetBucket(force: true)
        try site.awaitFullISR(of: "t")
    }

    @Test func `a reset is refused while the leader waits for the bucket`() throws {
        let site = try ScriptedCluster(brokers: 3)
        site.cluster.allowTruncation(of: "t")
        try site.create("t", [[1, 2]], backedUp + uncleanElections)
        site.stop(2)
        try site.write("t", numbered(5))
        try site.awaitPoint()
        site.stop(1)
        site.loseBucket()
        try site.start(2)
        try site.wait("the download fails") { site.hasLogged("Cannot restore a partition", on: 2) }
        try site.start(1)
        #expect(try site.refusal { try site.resetBucket() }.contains("waits for the bucket: t-0"))
        site.stop(2)
        try site.wait("broker 1 leads") { site.cluster.state(of: "t")?.leader == BrokerID(1) }
        try site.wait("the reset is accepted") {
            try site.resetBucket()
            return true
        }
        #expect(try site.values("t") == numbered(5))
    }
}
