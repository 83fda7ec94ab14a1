import Testing
import Vocabulary

@testable import Replication

struct FetchPipelineTests {
    /// A leader with an endless backlog, behind a link on which each response takes `transferMs`.
    private func run(roundTripMs: Int64, transferMs: Int64) -> (utilization: Double, latencyMs: Int64) {
        var pipeline = FetchPipeline()
        var inFlight: [(sent: Int64, arrives: Int64)] = []
        var (received, latency): (Int64, Int64) = (0, 0)
        for now: Int64 in 0..<30_000 {
            while let first = inFlight.first, first.arrives <= now {
                inFlight.removeFirst()
                pipeline.received(recordBytes: 1 << 20, requestedAt: .ms(first.sent), now: .ms(now))
                (received, latency) = (received + 1, max(latency, now - first.sent))
            }
            let due = pipeline.nextRequestAt(inFlight: inFlight.count, now: .ms(now)) ?? .distantFuture
            guard inFlight.count < 2 || due <= .ms(now) else { continue }
            inFlight.append((now, max(now + roundTripMs, inFlight.last?.arrives ?? 0) + transferMs))
            pipeline.sent(at: .ms(now))
        }
        return (Double(received * transferMs) / 30_000, latency)
    }

    @Test(arguments: [20, 70] as [Int64], [10, 50, 250] as [Int64])
    func `the pipeline fills the link, and its queue stays short`(roundTripMs: Int64, transferMs: Int64) {
        let result = run(roundTripMs: roundTripMs, transferMs: transferMs)
        #expect(result.utilization > 0.9)
        #expect(result.latencyMs <= 5 * (roundTripMs + transferMs))
    }

    @Test(arguments: [(1, 100, false), (20, 100, true), (20, 1000, false)] as [(Int64, Int64, Bool)])
    func `only a distant follower that receives records paces its requests`(
        roundTripMs: Int64, now: Int64, isPaced: Bool
    ) {
        var pipeline = FetchPipeline()
        pipeline.received(recordBytes: 100, requestedAt: .ms(50), now: .ms(50 + roundTripMs))
        #expect((pipeline.nextRequestAt(inFlight: 1, now: .ms(now)) != nil) == isPaced)
    }
}
