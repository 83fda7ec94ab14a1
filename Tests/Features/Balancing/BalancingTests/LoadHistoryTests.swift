import Balancing
import Testing
import Vocabulary

struct LoadHistoryTests {
    private static let hourMs: Int64 = 3_600_000

    private func sample(_ bytes: Int64, segment: Int64 = 100, limit: Int64 = -1, retentionMs: Int64 = 1)
        -> LoadHistory.Sample
    {
        var sample = LoadHistory.Sample(bytes: bytes)
        (sample.segmentBytes, sample.retention) = (segment, (limit, retentionMs))
        return sample
    }

    @Test func `a log at its size limit has the same peak throughout a segment's life, without any history`()
    {
        #expect(
            [100, 150, 199].map { LoadHistory().peakBytes(now: sample($0, limit: 100)) } == [200, 200, 200])
        #expect(LoadHistory().peakBytes(now: sample(99, limit: 100)) == 99)
    }

    @Test func `a weekly sawtooth keeps its peak`() {
        var (history, peaks) = (LoadHistory(), Set<Int64>())
        for hour: Int64 in 0..<10 * 168 {
            let now = sample(20 + hour % 168, segment: hour % 168 < 20 ? 168 : 0)
            history.add(now, written: 1, afterMs: Self.hourMs)
            if hour >= 168 { peaks.insert(history.peakBytes(now: now)) }
        }
        #expect(peaks == [187])
    }

    @Test func `a peak is limited at once, and forgotten with time or with a new retention`() {
        var history = LoadHistory()
        history.add(sample(10_000), written: 0, afterMs: 1)
        #expect(history.peakBytes(now: sample(500)) == 1100)
        #expect(history.peakBytes(now: sample(500, retentionMs: 2)) == 500)
        for _ in 0..<16 * 24 { history.add(sample(500), written: 0, afterMs: Self.hourMs) }
        #expect(history.peakBytes(now: sample(500)) == 500)
    }

    @Test func `a burst hardly changes the mean, and a lasting change does`() {
        var history = LoadHistory()
        func write(_ rate: Int64, minutes: Int) {
            for _ in 0..<minutes { history.add(sample(0), written: rate * 60, afterMs: 60_000) }
        }
        write(1000, minutes: 1440)
        write(10_000, minutes: 5)
        #expect((1000...1040).contains(history.meanBytesPerSecond))
        write(3000, minutes: 3 * 1440)
        #expect((2850...3000).contains(history.meanBytesPerSecond))
    }

    @Test func `a stored history keeps its peak and its mean`() throws {
        var (history, output) = (LoadHistory(), FieldWriter())
        history.add(.init(bytes: 1500), written: 7000, afterMs: 1000)
        history.write(to: &output)
        var input = FieldReader(output.bytes)
        let stored = try LoadHistory(&input)
        #expect(stored.peakBytes(now: .init(bytes: 1000)) == 1500)
        #expect(stored.meanBytesPerSecond == 7000 && stored.observedMs == 1000)
    }
}
