import Messages
import Metadata
import Testing
import Vocabulary

@testable import Assembly
@testable import BrokerCore
@testable import BrokerRuntime
@testable import Partitions
@testable import Requests

/// A client of broker 1 pipelines batches, while the leader changes or before it disconnects.
struct ForwardedOrderTests {
    private let cluster = PeeredBrokers()
    private let topic: Topic
    private let client: LoopHarness.Peer

    init() throws {
        topic = try cluster.addTopic("t")
        client = cluster.connect(to: 0)
    }

    private func send(to partition: Int32) {
        cluster.send(makeProduce(topic, makeBatch(["a"]), partition: partition), to: 0, from: client)
    }

    private func elect(_ leader: Int32, for partition: Int32) {
        var change = PartitionChange(partitionEpoch: 1)
        (change.leader, change.replicas, change.isr) = (
            BrokerID(leader), [BrokerID(leader)], [BrokerID(leader)]
        )
        change.directories = [.zero]
        cluster.replay(.partitionChanged(TopicIDPartition(topic: topic.id, partition: partition), change))
    }

    @Test func `a batch is not forwarded while an earlier one waits at this broker`() {
        cluster.harnesses[0].holdsSyncs = true
        send(to: 0)
        elect(2, for: 0)
        send(to: 0)
        #expect(cluster.dialCount == 0)
        cluster.harnesses[0].releaseSyncs()
        cluster.settle()
        #expect(cluster.dialCount == 1)
    }

    @Test func `a batch is not sent to the new leader while an earlier one waits at the old`() {
        cluster.harnesses[1].holdsSyncs = true
        send(to: 1)
        elect(3, for: 1)
        send(to: 1)
        #expect(cluster.dialCount == 1)
        cluster.kill(1)
        #expect(cluster.dialCount == 2)
    }

    private func sendWithoutAcksAndClose() {
        cluster.isCut = true
        for _ in 0..<3 {
            cluster.send(makeProduce(topic, makeBatch(["a"]), partition: 1, acks: 0), to: 0, from: client)
        }
        cluster.harnesses[0].loops[0].closed(client.connection)
        cluster.harnesses[0].settle()
    }

    @Test func `acks=0 batches reach the leader after their client has disconnected`() {
        sendWithoutAcksAndClose()
        cluster.isCut = false
        cluster.settle()
        #expect(cluster.logEnd(topic, 1) == 3)
        #expect(cluster.connectionsBetween == 0)
    }

    @Test func `they are dropped if the leader stays silent`() throws {
        _ = try cluster.ask(makeProduce(topic, makeBatch(["a"]), partition: 1), to: 0, from: client)
        sendWithoutAcksAndClose()
        cluster.advance(milliseconds: 30_001)
        #expect(cluster.harnesses[0].loops[0].loop.counters.forwardingErrors == 1)
        cluster.isCut = false
        cluster.finishProbes()
        #expect(cluster.connectionsBetween == 0)
    }

    @Test func `batches overlap while the metadata stays the same`() {
        cluster.harnesses[1].holdsSyncs = true
        for _ in 0..<3 { send(to: 1) }
        #expect(cluster.logEnd(topic, 1) == 3)
    }
}
