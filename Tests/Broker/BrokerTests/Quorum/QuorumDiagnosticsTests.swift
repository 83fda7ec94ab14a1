import CommitLog
import Consensus
import MetadataLog
import SimulatedDisk
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerRuntime
@testable import Peers
@testable import Quorum

struct QuorumDiagnosticsTests {
    @Test func `a broker with a new disk knows that its vote has not moved yet`() throws {
        let cluster = try QuorumHarness()
        try cluster.start(0, 1, 2)
        cluster.killAll()
        cluster.settings.endpoint = .init(listener: "CONTROLLER", host: "b", port: 2)
        cluster.disks[2].wipe()
        let identity = DirectoryIdentity(clusterID: "c", nodeID: 2, directoryID: UUID128(high: 9, low: 9))
        _ = try LogDirectory.open(cluster.disks[2], identity: identity)
        try QuorumStorage.writeBootstrap(disk: cluster.disks[2], voters: [])
        try cluster.start(0, 1, 2)
        #expect(cluster.running.map(\.membership.isMovingVote) == [false, false, true])
    }

    @Test func `neither an idle peer nor the broker itself is reported as unreachable`() throws {
        let cluster = try QuorumHarness(initialVoters: 0)
        cluster.settings.places = cluster.voters.map { .init(id: nil, host: $0.host, port: $0.port) }
        try cluster.start(0, 1)
        #expect(cluster[0].links.unreachable(silenceMs: 500).map(\.address.port) == [2])

        let link = try #require(cluster[0].links.link(to: cluster[1].replica.me))
        cluster[0].links.send(.ask(id: 1, .readIndex), on: link)
        #expect(
            cluster[0].links.unreachable(silenceMs: 500).map(\.reason) == [
                "connected, but not responding", "down",
            ])
    }

    @Test func `repeated hellos from another cluster are logged once`() throws {
        let one = try ReplicaHarness()
        for _ in 0..<3 {
            let connection = one.quorum.open(
                listener: "CONTROLLER", peer: "b2", now: one.quorum.member.turn.now)
            one.send(
                .hello(PeerHello(clusterID: "x", key: ReplicaHarness.key(2), voters: [])), on: connection)
            #expect(connection.isClosing)
        }
        #expect(one.lines.count { $0.message.hasPrefix("Closed a connection") } == 1)
    }
}
