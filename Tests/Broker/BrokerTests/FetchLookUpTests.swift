import Messages
import SimulatedDisk
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions

/// Look-ups in files that are not in memory, while the session that wants them changes.
struct FetchLookUpTests {
    @Test func `what was looked up for one partition is never given for another`() throws {
        let harness = LoopHarness()
        let topic = try harness.addTopic("t", partitions: 3, config: LoopHarness.config(writeCaching: true))
        let producer = harness.connect()
        for partition in 0..<2 {
            // More than are remembered, so that the first ones have to be looked up.
            for _ in 0..<300 {
                var request = makeProduce(topic, makeBatch(["of-\(partition)"]))
                request.topicData[0].partitionData[0].index = Int32(partition)
                _ = try harness.ask(request, from: producer)
            }
        }
        func fetch(_ partition: Int32, epoch: Int32, session: Int32 = 0) -> FetchRequest {
            // Not where the log begins: everyone knows that place.
            var request = makeFetch(topic, from: epoch == 0 ? 0 : partition == 2 ? 0 : 45)
            request.topics[0].partitions[0].partition = partition
            (request.sessionId, request.sessionEpoch) = (session, epoch)
            return request
        }
        let clients = (0..<3).map { _ in harness.connect() }
        let session = try harness.ask(fetch(0, epoch: 0), from: clients[0]).sessionId
        #expect(session != 0)

        harness.disk.setColdReads(percent: 100)
        harness.holdsWork = true
        harness.send(fetch(0, epoch: 1, session: session), from: clients[0])
        // Others who know the session take the partition out of it, and put another in its place.
        var forget = FetchRequest.ForgottenTopic()
        (forget.topicId, forget.partitions) = (topic.id, [0])
        var second = fetch(2, epoch: 2, session: session)
        second.forgottenTopicsData = [forget]
        harness.send(second, from: clients[1])
        harness.send(fetch(1, epoch: 3, session: session), from: clients[2])
        #expect(harness.heldWork.count == 2)
        harness.releaseWork()

        for client in clients {
            while let answer = try harness.answer(to: FetchRequest.self, from: client) {
                for part in answer.responses.flatMap(\.partitions) {
                    for value in try values(part.records) { #expect(value.hasSuffix("of-\(part.partitionIndex)")) }
                }
            }
        }
    }
}
