import Client
import ClientSessions
import Messages
import Testing
import Vocabulary

/// A producer whose bootstrap address, port 1, always responds.
final class FailoverTests {
    private var world = FakeWorld(
        ProducerSession(
            cluster: Cluster.Settings(bootstrap: [Endpoint(host: "h", port: 1)]), Producer.Settings()),
        FakeBroker(partitions: 2))

    /// Each partition has a broker of its own.
    private func placeLeaders(at ports: [Int32]) {
        var metadata = makeMetadata(partitions: 2)
        metadata.brokers = ports.map { [template = metadata.brokers[0]] port in
            var broker = template
            (broker.nodeId, broker.port) = (port, port)
            return broker
        }
        for index in 0..<2 { metadata.topics[0].partitions[index].leaderId = ports[index] }
        world.broker.metadata = metadata
    }

    private func send(to partition: Int32, forMs ms: Int64) throws {
        var record = RecordToSend(value: [1], timestamp: 0)
        record.partition = partition
        world.use { session, now in _ = session.append(record, to: "t", from: nil, at: now) }
        let end = world.now.adding(milliseconds: ms)
        while world.now < end, !world.client.isIdle, try world.advance() {}
    }

    @Test(arguments: [false, true])
    func `a client finds the successors of two dead leaders`(losesAllConnections: Bool) throws {
        placeLeaders(at: [2, 3])
        world.deadPorts = [2, 3]
        try send(to: 0, forMs: 400)
        if losesAllConnections { world.cutAll() }
        try send(to: 1, forMs: 5000)
        #expect(world.broker.logs.map(\.end) == [0, 0])
        placeLeaders(at: [4, 5])
        try send(to: 1, forMs: 10_000)
        #expect(world.broker.logs.map(\.end) == [1, 2])
    }
}
