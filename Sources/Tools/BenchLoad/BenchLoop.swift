import Client
package import ClientRuntime
package import TLS
package import Vocabulary

/// The event loop of every benchmark that uses the Kafka protocol.
package struct BenchLoop {
    package let driver: SocketDriver<BenchClient>
    package let loads: [any Load]
    package let producers: [any ProducingLoad]
    package let readers: [any Load]
    package let meter: BenchMeter

    package init(producers: [any ProducingLoad], readers: [any Load], meter: BenchMeter, tls: TLSContext?) {
        (self.producers, self.readers, self.meter) = (producers, readers, meter)
        loads = readers + producers.map { $0 as any Load }
        driver = SocketDriver(loads.map(BenchClient.init), tls: tls)
    }

    /// All records are finished, and read by every subscription.
    package var isOver: Bool {
        producers.isEmpty
            ? readers.allSatisfy { $0.isDone } : producers.allSatisfy { $0.isDone } && meter.hasReadAll
    }

    package var authenticationFailure: String? {
        loads.lazy.compactMap { $0.cluster.authenticationFailure }.first
    }

    /// Lets every load act on the calls made to it.
    package func wake() { for index in loads.indices { driver.with(index) { _, _ in } } }

    /// Runs at least one turn, and continues until `limit`, a new interrupt or the end of the load.
    package func run(until limit: Instant) {
        let (interrupts, timeline) = (driver.interruptCount, meter.timeline)
        var time: Instant
        repeat {
            driver.turn(until: min(limit, timeline.due))
            time = now()
            if time >= timeline.due { timeline.endInterval(at: time, counts: meter.counts) }
        } while time < limit && driver.interruptCount == interrupts && !isOver
    }
}
