import Client
import Testing
import Vocabulary

struct ProducerRemainderTests {
    @Test(arguments: [false, true])
    func `a valid record that expires or is overtaken is not reported as invalid`(isOvertaken: Bool) {
        var (producer, now) = (Producer(Producer.Settings()), Instant(nanoseconds: 0))
        let (view, place) = (makeView(partitions: 1), TopicPartition(topic: "t", partition: 0))
        var (tokens, reports): ([Int], [Producer.Report]) = ([], [])
        func step(_ event: Producer.Event) {
            for effect in producer.step(event, view: view, at: now) {
                if case .produce(_, _, let token) = effect { tokens.append(token) }
                if case .report(let report) = effect { reports.append(report) }
            }
        }
        for id in 0..<3 {
            _ = producer.append(RecordToSend(value: [0], timestamp: 0), to: "t", id: id, view: view, at: now)
            if id > 0 { step(.flushed) }
        }
        step(.producerID(1, epoch: 0))
        let refusal = Producer.Answer(
            place: place, error: .invalidRecord, baseOffset: -1, invalidRecords: [0: "no"])
        step(.answered(token: tokens[0], [refusal]))
        if isOvertaken {
            step(.answered(token: tokens[1], [.init(place: place, error: .none, baseOffset: 0)]))
        }
        now = now.adding(milliseconds: isOvertaken ? 0 : 3_600_000)
        step(.woke)
        #expect(reports.filter { $0.error != nil }.flatMap(\.ids) == [0, 1])
        #expect(reports.flatMap { (try? RefusedRecord.all(in: $0)) ?? [] }.map(\.id) == [0])
    }
}
