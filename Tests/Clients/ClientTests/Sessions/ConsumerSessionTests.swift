import Client
import Messages
import Testing
import Vocabulary

@testable import ClientSessions

struct ConsumerSessionTests {
    @Test(arguments: [false, true])
    func `a seek in a failed transaction waits for the group's offset`(isCommitted: Bool) throws {
        let place = TopicPartition(topic: "t", partition: 0)
        var settings = ConsumerSettings(topics: ["t"])
        settings.group = ConsumerSettings.Group(name: "g", memberID: "m")
        let session = ConsumerSession(
            cluster: Cluster.Settings(bootstrap: [Endpoint(host: "h", port: 1)]), settings,
            at: Instant(nanoseconds: 0))
        let partitions = session.partitions
        partitions.assign([place])
        partitions.didLookUp(place, lookup: partitions.lookups[place], stored: ReadPosition(offset: 10))
        partitions.seek(place, to: .offset(50))
        session.didEndTransaction(try session.offsetsForTransaction(), isCommitted: isCommitted)
        #expect(partitions.seeksAwaitingLookup == (isCommitted ? [] : [place]))
    }

    @Test(arguments: [false, true])
    func `an empty fetch confirms a seek, and gives it a leader epoch`(isInLog: Bool) throws {
        let place = TopicPartition(topic: "t", partition: 0)
        let session = ConsumerSession(
            cluster: Cluster.Settings(bootstrap: [Endpoint(host: "h", port: 1)]),
            ConsumerSettings(topics: ["t"]), at: Instant(nanoseconds: 0))
        var world = FakeWorld(session, FakeBroker(partitions: 1))
        world.use { session, _ in session.partitions.seek(place, to: .offset(isInLog ? 0 : 5)) }
        try world.advance(forMs: 50)
        let progress = try #require(session.partitions.current(place))
        #expect(progress.isSought != isInLog)
        #expect(progress.position?.leaderEpoch == (isInLog ? 0 : -1))
    }

    enum OtherReplica: CaseIterable { case leads, follows, isUnreachable }

    @Test(arguments: OtherReplica.allCases, [Int32(-1), 1])
    func `only the current leader resets a position`(other: OtherReplica, leaderEpoch: Int32) throws {
        let place = TopicPartition(topic: "t", partition: 0)
        let session = ConsumerSession(
            cluster: Cluster.Settings(bootstrap: [Endpoint(host: "h", port: 1)]),
            ConsumerSettings(topics: ["t"]), at: Instant(nanoseconds: 0))
        var (world, metadata) = (FakeWorld(session, FakeBroker(partitions: 1)), makeMetadata(partitions: 1))
        metadata.brokers += metadata.brokers
        (metadata.brokers[1].nodeId, metadata.brokers[1].port) = (2, 2)
        metadata.topics[0].partitions[0].replicaNodes = [1, 2]
        world.broker.metadata = metadata
        if other == .isUnreachable { world.deadPorts = [2] }
        if other == .leads {
            var successor = world.broker
            (metadata.topics[0].partitions[0].leaderId, metadata.topics[0].partitions[0].leaderEpoch) = (2, 1)
            (successor.metadata, successor.logs[0].end) = (metadata, 60)
            world.otherBrokers[2] = successor
        }
        world.use { session, _ in
            session.partitions.assign([place])
            session.partitions.move(place, to: .offset(60), isSought: false, leaderEpoch: leaderEpoch)
        }
        try world.advance(forMs: 150)
        #expect(session.partitions.position(of: place)?.offset == (other == .follows ? 0 : 60))
        // A log that grows during the wait does not make the position valid.
        if other == .isUnreachable { world.broker.logs[0].end = 70 }
        world.now = world.now.adding(milliseconds: 10_000)
        try world.advance(forMs: 150)
        #expect(session.partitions.position(of: place)?.offset == (other == .leads ? 60 : 0))
    }
}
