import Testing
import Vocabulary

@testable import LinkMonitoring
@testable import Quorum
@testable import Replication

struct StaleMetadataTests {
    private let noQuorum = LinkProber.Verdict.up(currentSince: nil)

    private func decide(_ verdicts: [BrokerID: LinkProber.Verdict], voters: [BrokerID] = [1, 2, 3])
        -> StaleMetadataGuard.Decision?
    {
        StaleMetadataGuard.decide(on: 1, verdicts, voters: voters, settledAt: .ms(1000))
    }

    @Test func `a broker steps aside if it is cut off, or if a peer has the quorum`() {
        #expect(decide([2: .down, 3: .down]) == .stepAside(companions: [1]))
        #expect(decide([2: .up(currentSince: .ms(0)), 3: .unknown]) == .stepAside(companions: [1]))
        #expect(
            decide([2: noQuorum, 3: .down, 4: .down, 5: .down], voters: [3, 4, 5])
                == .stepAside(companions: [1, 2]))
    }

    @Test func `brokers that lose their controllers continue`() {
        #expect(decide([2: noQuorum, 3: noQuorum], voters: [7, 8, 9]) == .serve)
        #expect(decide([2: noQuorum, 3: .down], voters: [7, 8, 9]) == .serve)
    }

    @Test func `a broker continues if there can be no quorum without it`() {
        #expect(decide([2: .down], voters: [1, 2]) == .serve)
    }

    @Test func `nothing is decided while a probe is pending or the quorum has only just returned`() {
        #expect(decide([2: .down, 3: .unknown]) == nil)
        #expect(decide([2: noQuorum, 3: .up(currentSince: .ms(1500))]) == nil)
    }

    @Test func `a heartbeat confirms the metadata only once its commit offset is applied`() {
        var freshness = MetadataFreshness()
        freshness.heartbeatAnswered(sentAt: .ms(100), committed: 10, at: .ms(110))
        freshness.heartbeatAnswered(sentAt: .ms(600), committed: 20, at: .ms(610))
        freshness.applied(upTo: 19)
        #expect(freshness.confirmedAt == .ms(100) && freshness.lagMs(at: .ms(5610)) == 5000)
        freshness.applied(upTo: 20)
        #expect(freshness.confirmedAt == .ms(600) && freshness.lagMs(at: .ms(5610)) == 0)
    }
}
