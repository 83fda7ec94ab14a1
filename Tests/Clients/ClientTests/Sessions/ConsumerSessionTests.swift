import Client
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
        let end = world.now.adding(milliseconds: 50)
        while world.now < end, try world.advance() {}
        let progress = try #require(session.partitions.current(place))
        #expect(progress.isSought != isInLog)
        #expect(progress.position?.leaderEpoch == (isInLog ? 0 : -1))
    }
}
