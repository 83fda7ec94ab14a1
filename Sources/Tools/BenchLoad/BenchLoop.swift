import Client
package import ClientRuntime
package import TLS
package import Vocabulary

/// The event loop of a produce, consume, end-to-end or queue benchmark.
package struct BenchLoop {
    package let driver: SocketDriver<BenchClient>
    package let timeline = BenchTimeline(latencyKinds: 1)
    private let isEndToEnd: Bool
    private let records: Int?

    /// - Parameter records: the record count that ends the run, if there is one.
    package init(_ clients: [BenchClient], tls: TLSContext?, isEndToEnd: Bool, records: Int?) {
        driver = SocketDriver(clients, tls: tls)
        self.isEndToEnd = isEndToEnd
        self.records = records
    }

    private var clients: [BenchClient] { driver.machines }

    /// All records of a counted run are acknowledged, and read where someone reads them.
    package var isOver: Bool {
        if isEndToEnd {
            guard let records else { return false }
            return clients.allSatisfy { if case .producer(let load) = $0 { load.isDone } else { true } }
                && counts.records >= records
        }
        return clients.allSatisfy(\.isDone)
    }

    /// Discards what the warm-up counted.
    package func measure(from start: Instant) {
        for client in clients {
            client.measure(from: start, interval: isMeasured(client) ? timeline.latencies[0] : nil)
        }
    }

    private func isMeasured(_ client: BenchClient) -> Bool {
        if case .producer = client { !isEndToEnd } else { true }
    }

    /// Unlike `total`, it does not merge histograms.
    private var counts: BenchTimeline.Counts {
        clients.reduce(into: BenchTimeline.Counts()) { sum, client in
            let tally = client.tally
            sum.failed += tally.failedRecords
            guard isMeasured(client) else { return }
            sum.records += tally.records
            sum.bytes += tally.bytes
        }
    }

    /// Runs at least one turn, and continues until `limit`, an interrupt or the end of the load.
    /// - Returns: whether the load has ended.
    package func run(until limit: Instant) -> Bool {
        repeat {
            driver.turn(until: min(limit, timeline.due))
            let time = now()
            if time >= timeline.due { timeline.endInterval(at: time, counts: counts) }
            if driver.isInterrupted || time >= limit { return isOver }
        } while !isOver
        return true
    }

    /// Waits for the requests in flight, or for another interrupt.
    package func drain(until limit: Instant) {
        func isHome() -> Bool {
            let sent = clients.reduce(0) {
                if case .producer(let load) = $1 { $0 + load.tally.records } else { $0 }
            }
            let isSent = clients.allSatisfy { if case .producer(let load) = $0 { load.isDone } else { true } }
            let hasLeft = clients.allSatisfy {
                if case .worker(let load) = $0 { load.client.isClosed } else { true }
            }
            return isSent && hasLeft && (!isEndToEnd || counts.records >= sent)
        }
        let interrupts = driver.interruptCount
        while !isHome(), now() < limit, driver.interruptCount == interrupts { driver.turn(until: limit) }
    }

    /// The sum of all tallies. In an end-to-end run, producers contribute only their failures.
    /// - Parameter withLatency: merges the histograms, which would delay any requests in flight.
    package func total(withLatency: Bool) -> BenchTally {
        var sum = BenchTally()
        for client in clients {
            if isEndToEnd, case .producer(let load) = client {
                for (error, count) in load.tally.errors { sum.errors[error, default: 0] += count }
                sum.failedRecords += load.tally.failedRecords
                continue
            }
            sum.add(client.tally, withLatency: withLatency)
        }
        return sum
    }
}
