import CommitLog
import Messages
import Testing
import Vocabulary

@testable import Partitions

struct MaxTimestampTests {
    @Test func `the largest timestamp of every prefix of a log is found`() throws {
        let harness = LoopHarness()
        var config = LoopHarness.config()
        (config.log.segmentBytes, config.log.indexIntervalBytes) = (1500, 200)
        let topic = try harness.addTopic("t", config: config)
        let producer = harness.connect()
        var random = SeededGenerator(seed: 1)
        let times = (0..<Int64(60)).map { $0 + Int64(random.next() % 20) }
        for time in times {
            let batch = makeBatch(["a"], at: harness.now.timestamp.milliseconds + time)
            _ = try harness.ask(makeProduce(topic, batch), from: producer)
        }
        let reader = try #require(topic.partition(0)?.reader)
        for count in 0...times.count {
            let end = Offset(Int64(count))
            var lookUp = reader.maxTimestampLookUp(bound: end, logEnd: end)
            let expected = times.prefix(count).max().flatMap { times.firstIndex(of: $0) }
            #expect(try lookUp.finish().map { Int($0.offset.value) } == expected, "\(count) records")
        }
    }
}
