package import Client
package import Vocabulary

/// A producer, consumer or queue worker of a benchmark.
package protocol Load: AnyObject {
    var cluster: Cluster { get }
    /// Knows the cluster and waits for `start`.
    var isReady: Bool { get }
    /// Nothing is left to do, or in flight.
    var isDone: Bool { get }
    func start(at time: Instant)
    /// Begins nothing new. What was due by then is still sent.
    func stop(at time: Instant)
    func step(_ event: LinkEvent, at now: Instant) -> [LinkEffect]
    func receive(_ frame: RawSpan, on link: LinkID, at now: Instant) -> [LinkEffect]
}

package protocol ProducingLoad: Load {
    /// The records that were due when it stopped; without a rate, those that it has sent.
    var scheduledCount: Int { get }
    /// Those of them that are unsent or wait for a response.
    var unfinishedCount: Int { get }
    /// Gives up on the records that are due but not sent.
    func abandonUnsent()
}

/// Lets one driver run loads of different types.
package struct BenchClient: ClientMachine {
    let load: any Load

    package func step(_ event: LinkEvent, at now: Instant) -> [LinkEffect] { load.step(event, at: now) }

    package func receive(_ frame: RawSpan, on link: LinkID, at now: Instant) -> [LinkEffect] {
        load.receive(frame, on: link, at: now)
    }
}
