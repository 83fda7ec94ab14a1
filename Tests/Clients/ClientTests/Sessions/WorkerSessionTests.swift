import Client
import ClientSessions
import Messages
import Testing
import Vocabulary

struct WorkerSessionTests {
    private func makeWorld(_ adjust: (inout ShareClient.Settings) -> Void) -> FakeWorld<WorkerSession<Void>> {
        var settings = ShareClient.Settings(group: "g", memberID: "m", topics: ["t"])
        adjust(&settings)
        let cluster = Cluster.Settings(bootstrap: [Endpoint(host: "h", port: 1)])
        var world = FakeWorld(
            WorkerSession(cluster: cluster, settings) { _, _, _ in }, FakeBroker(partitions: 1))
        world.broker.servesQueues = true
        world.use { session, _ in session.capacity = 1 }
        return world
    }

    @Test(arguments: [false, true])
    func `a worker fetches only once the leader knows the queue's start`(isSilentFirst: Bool) throws {
        var world = makeWorld { $0.awaitsStartSetting = true }
        if isSilentFirst {
            world.broker.knowsQueueStart = nil
            try world.advance(forMs: 3000)
            world.cutAll()
        }
        world.broker.knowsQueueStart = false
        try world.advance(forMs: 500)
        #expect(!world.broker.seen.contains(ShareFetchRequest.apiKey))
        world.broker.knowsQueueStart = true
        try world.advance(forMs: 200)
        #expect(world.broker.seen.contains(ShareFetchRequest.apiKey))
    }

    @Test func `a worker that may no longer read the start setting does not wait for it`() throws {
        var world = makeWorld { $0.awaitsStartSetting = true }
        world.broker.configsError = .groupAuthorizationFailed
        try world.advance(forMs: 500)
        #expect(world.broker.seen.contains(ShareFetchRequest.apiKey))
    }

    @Test func `a removed start setting does not stall a worker permanently`() throws {
        var world = makeWorld { $0.awaitsStartSetting = true }
        try world.advance(forMs: 100)
        world.now = world.now.adding(milliseconds: 300_000)
        try world.advance(forMs: 500)
        #expect(world.broker.seen.contains(ShareFetchRequest.apiKey))
    }

    @Test(arguments: [false, true])
    func `a worker bound to a topic id does not fetch from a re-created topic`(isRecreated: Bool) throws {
        var world = makeWorld { $0.onlyTopicID = UUID128(high: 3, low: isRecreated ? 5 : 4) }
        try world.advance(forMs: 100)
        #expect(world.broker.seen.contains(ShareFetchRequest.apiKey) != isRecreated)
    }
}
