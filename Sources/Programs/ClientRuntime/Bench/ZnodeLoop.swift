package import TLS
package import Vocabulary

/// The event loop of a znode benchmark.
package struct ZnodeLoop {
    package let driver: SocketDriver<ZnodeLoad>

    package init(_ loads: [ZnodeLoad], tls: TLSContext?) { driver = SocketDriver(loads, tls: tls) }

    private var loads: [ZnodeLoad] { driver.machines }
    package var isOver: Bool { !loads.contains { $0.phase == .running } }

    /// Runs at least one turn, and continues until `limit`, an interrupt or the end of the load.
    package func run(until limit: Instant) {
        repeat { driver.turn(until: limit) } while !driver.isInterrupted && now() < limit && !isOver
    }

    /// Waits for the requests in flight.
    package func drain(until limit: Instant) {
        while loads.contains(where: { $0.inFlight > 0 }), now() < limit { driver.turn(until: limit) }
    }
}
