import BrokerRuntime
import Testing

struct TruncationCounterTests {
    @Test func `truncations mark the counters as changed on a loop that serves no requests`() {
        for field in [
            \LoopCounters.committedRecordsTruncated, \.possiblyCommittedRecordsTruncated,
            \.truncationsRefused,
        ] {
            var counters = LoopCounters()
            counters[keyPath: field] += 1
            #expect(counters.changes != LoopCounters().changes)
        }
    }
}
