import Messages
import Records
import Testing
import Vocabulary

@testable import BrokerRuntime
@testable import Partitions

struct ProduceValidationTests {
    private let harness = LoopHarness()

    @Test func `a LogAppendTime batch is accepted when a later batch sends the request to the pool`() throws {
        var config = LoopHarness.config()
        config.produce = ProduceRules(compression: .codec(.none, level: 0), timestampType: .logAppendTime)
        let topic = try harness.addTopic("t", partitions: 2, config: config)
        var request = makeProduce(topic, makeBatch(["a"], at: 5))
        request.topicData += makeProduce(topic, makeBatch(["b"], at: 5, codec: .lz4), partition: 1).topicData
        let client = harness.connect()
        let results = try harness.ask(request, from: client).responses.flatMap(\.partitionResponses)
        #expect(results.map(\.baseOffset) == [0, 0])

        for partition: Int32 in 0...1 {
            let response = try harness.ask(makeFetch(topic, partition, from: 0), from: client)
            let stored = try #require(response.responses.first?.partitions.first?.records)
            let header = try BatchHeader(stored.span.bytes)
            let isIntact = batchChecksumHolds(stored.span.bytes, header: header)
            #expect(isIntact && header.timestampType == .logAppendTime)
            #expect(header.maxTimestamp == harness.now.timestamp.milliseconds)
        }
    }
}
