import Client
package import TLS
package import Vocabulary

/// The event loop of a produce, consume or end-to-end benchmark.
package struct BenchLoop {
    package let driver: SocketDriver<BenchClient>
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
                && total().records >= records
        }
        return clients.allSatisfy(\.isDone)
    }

    /// Runs at least one turn, and continues until `limit`, an interrupt or the end of the load.
    /// - Returns: whether the load has ended.
    package func run(until limit: Instant) -> Bool {
        repeat {
            driver.turn(until: limit)
            if driver.isInterrupted || now() >= limit { return isOver }
        } while !isOver
        return true
    }

    /// Waits for the requests in flight.
    package func drain(until limit: Instant) {
        func isHome() -> Bool {
            let sent = clients.reduce(0) {
                if case .producer(let load) = $1 { $0 + load.tally.records } else { $0 }
            }
            let isSent = clients.allSatisfy { if case .producer(let load) = $0 { load.isDone } else { true } }
            return isSent && (!isEndToEnd || total().records >= sent)
        }
        while !isHome(), now() < limit { driver.turn(until: limit) }
    }

    /// The sum of all tallies. In an end-to-end run, producers contribute only their failures.
    package func total() -> BenchTally {
        var sum = BenchTally()
        for client in clients {
            if isEndToEnd, case .producer(let load) = client {
                for (error, count) in load.tally.errors { sum.errors[error, default: 0] += count }
                sum.failedRecords += load.tally.failedRecords
                continue
            }
            sum.add(client.tally)
        }
        return sum
    }
}
