package import ClientRuntime
package import TLS
package import Vocabulary

/// The event loop of a znode benchmark.
package struct ZnodeLoop {
    package let driver: SocketDriver<ZnodeLoad>
    package let timeline = BenchTimeline(latencyKinds: ZnodeOperation.allCases.count)

    package init(_ loads: [ZnodeLoad], tls: TLSContext?) { driver = SocketDriver(loads, tls: tls) }

    private var loads: [ZnodeLoad] { driver.machines }
    package var isOver: Bool { !loads.contains { $0.phase == .running } }

    /// Runs at least one turn, and continues until `limit`, an interrupt or the end of the load.
    package func run(until limit: Instant) {
        var time: Instant
        repeat {
            driver.turn(until: min(limit, timeline.due))
            time = now()
            if time >= timeline.due { timeline.endInterval(at: time, counts: counts) }
        } while !driver.isInterrupted && time < limit && !isOver
    }

    private var counts: BenchTimeline.Counts {
        loads.reduce(into: BenchTimeline.Counts()) { sum, load in
            for tally in load.tallies {
                sum.records += tally.records
                sum.failed += tally.failedRecords
            }
        }
    }

    /// Waits for the requests in flight.
    package func drain(until limit: Instant) {
        while loads.contains(where: { $0.inFlight > 0 }), now() < limit { driver.turn(until: limit) }
    }
}
