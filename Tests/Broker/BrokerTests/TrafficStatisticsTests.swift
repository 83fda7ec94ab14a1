import BrokerRuntime
import Partitions
import Testing
import Vocabulary

struct TrafficStatisticsTests {
    @Test(arguments: 0..<5 as Range<UInt64>)
    func `a latency quantile is within a quarter of the exact one`(seed: UInt64) throws {
        var generator = SeededGenerator(seed: seed)
        let durations = (0..<1000).map { _ in
            Int64.random(in: 16_000...32_000, using: &generator) << Int.random(in: 0...20, using: &generator)
        }
        var (histogram, other) = (LatencyHistogram(), LatencyHistogram())
        for duration in durations[..<300] { histogram.record(nanoseconds: duration) }
        for duration in durations[300...] { other.record(nanoseconds: duration) }
        histogram.merge(LatencyHistogram(counts: other.counts))
        for (quantile, rank) in [(0.5, 499), (0.99, 989)] {
            let ratio =
                try #require(histogram.nanoseconds(atQuantile: quantile)) / Double(durations.sorted()[rank])
            #expect((0.75...1.25).contains(ratio))
        }
        #expect(LatencyHistogram().nanoseconds(atQuantile: 0.5) == nil)
    }

    @Test func `a steady load has the same rate in every second, and old seconds are dropped`() {
        let history = TrafficHistory()
        var sample = TrafficHistory.Sample()
        sample.producedBytes = 300
        for end in stride(from: Int64(1_000_300), through: 1_600_000, by: 300) {
            history.add(sample, endingAt: Timestamp(milliseconds: end), durationMs: 300)
        }
        let samples = history.samples(ofLast: 1000, now: Timestamp(milliseconds: 1_600_000))
        #expect(samples.count == 309 && samples.last?.second == 1599)
        #expect(samples.allSatisfy { abs($0.sample.producedBytes - 1000) <= 1 })
        #expect(history.samples(ofLast: 300, now: Timestamp(milliseconds: 2_000_000)).isEmpty)
    }

    @Test func `a client's rate follows its recent traffic, and an idle client is dropped`() {
        let (table, topic) = (TopicClients(), TopicID.zero)
        let client = TopicClients.Client(id: "app", principal: .anonymous, address: "10.0.0.1")
        let at = { (second: Int64) in Instant(nanoseconds: second * 1_000_000_000) }
        var leases = TopicClients.Leases()
        for second in Int64(0)..<60 {
            leases.counters(of: topic, in: table, now: at(second)) { client }?.addProduced(
                second < 30 ? 9000 : 100)
        }
        #expect(table.rates(on: topic, now: at(60)).map(\.produced) == [100])
        #expect(table.rates(on: topic, now: at(70)).isEmpty)
    }

    @Test func `a full table of clients makes room once they are idle`() {
        let table = TopicClients()
        func isCounted(_ number: Int, second: Int64) -> Bool {
            var leases = TopicClients.Leases()
            return leases.counters(of: .zero, in: table, now: Instant(nanoseconds: second * 1_000_000_000)) {
                TopicClients.Client(id: "\(number)", principal: .anonymous, address: "")
            } != nil
        }
        #expect((0...TopicClients.entriesMax).count { isCounted($0, second: 0) } == TopicClients.entriesMax)
        #expect(isCounted(-1, second: 11))
    }
}
