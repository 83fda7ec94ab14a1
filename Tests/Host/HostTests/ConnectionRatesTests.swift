import Host
import Metadata
import Testing
import Vocabulary

struct ConnectionRatesTests {
    private let rates: ConnectionRates = ConnectionRates()

    private func limit(_ change: (inout ConnectionRates.Limits) -> Void) {
        var limits = ConnectionRates.Limits()
        limits.burstSeconds = 1
        change(&limits)
        rates.update(limits)
    }

    private func connect(_ listener: String = "A", from address: String = "10.0.0.1", atMs time: Int64 = 0)
        -> ConnectionRates.Verdict
    {
        rates.record(listener: listener, address: address, now: Instant(nanoseconds: time * 1_000_000))
    }

    @Test func `an acceptor that obeys the pauses keeps to the rate`() {
        limit { $0.broker = 50 }
        var (time, count) = (Int64(0), 0)
        while time < 10_000 {
            if case .acceptAndPause(let pause) = connect(atMs: time) { time += pause }
            count += 1
        }
        #expect((545...555).contains(count))
        #expect(rates.numbers.pausedMsByListener == ["A": time])
    }

    @Test func `a protected listener obeys only its own rate`() {
        limit {
            $0.broker = 1
            $0.protectedListeners = ["INTERNAL"]
            $0.listeners["INTERNAL"] = 4
        }
        #expect((0..<4).allSatisfy { _ in connect("INTERNAL") == .accept })
        #expect(connect("INTERNAL") == .acceptAndPause(milliseconds: 250))
        #expect(connect() == .accept)
        #expect(connect() == .acceptAndPause(milliseconds: 1000))
    }

    @Test func `a rate of zero admits one connection per window`() {
        limit { $0.broker = 0 }
        #expect(connect() == .acceptAndPause(milliseconds: 1000))
    }

    @Test func `each address has its own quota or the default, and rejected connections do not count`() {
        limit {
            $0.quotas.set(.connectionCreationRate, to: 2, for: QuotaEntity(ip: .default))
            $0.quotas.set(.connectionCreationRate, to: 5, for: QuotaEntity(ip: .named("10.0.0.2".exact)))
        }
        for (address, allowed) in [("10.0.0.1", 2), ("10.0.0.2", 5), ("10.0.0.3", 2)] {
            #expect((0..<20).count { _ in connect(from: address) == .accept } == allowed)
        }
        #expect(connect(atMs: 250) == .reject(afterMilliseconds: 250))
        #expect(connect(atMs: 500) == .accept)
        #expect(rates.numbers.rejectedByAddress == ["10.0.0.1": 19, "10.0.0.2": 15, "10.0.0.3": 18])
    }

    @Test func `the number of address labels is limited`() {
        limit { $0.quotas.set(.connectionCreationRate, to: 1, for: QuotaEntity(ip: .default)) }
        for host in 0..<250 { for _ in 0..<2 { _ = connect(from: "10.0.0.\(host)") } }
        let counts = rates.numbers.rejectedByAddress
        #expect(counts.count == ConnectionRates.labelsMax + 1 && counts["other"] == 150)
    }

    @Test func `a protected listener is admitted above the total, up to the ceiling`() {
        let broker = ConnectionLimits(totalMax: 1, ceiling: 3)
        let clients = ConnectionLimits(within: broker, share: .all)
        let brokers = ConnectionLimits(within: broker, share: .protected)
        #expect(
            [clients, clients, brokers, brokers, brokers].map { $0.admit("a") } == [
                nil, .total, nil, nil, .total,
            ])
        for _ in 0..<2 { brokers.release("a") }
        broker.update(totalMax: 3, perAddressMax: 1)
        #expect(brokers.admit("a") == .address && clients.admit("b") == nil)
    }
}
