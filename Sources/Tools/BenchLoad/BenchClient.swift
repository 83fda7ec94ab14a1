package import Client
package import Vocabulary

/// A producer of a bench, however it sends.
package protocol ProducingLoad: AnyObject, ClientMachine {
    var isReady: Bool { get }
    var isDone: Bool { get }
    var unreachable: String? { get }
    var authenticationFailure: String? { get }
    var tally: BenchTally { get }
    func start(at now: Instant, records: Int?)
    func measure(from now: Instant, interval: IntervalLatency?)
    func stop(at now: Instant)
    func step(_ event: LinkEvent, at now: Instant) -> [LinkEffect]
    func receive(_ frame: RawSpan, on link: LinkID, at now: Instant) -> [LinkEffect]
}

/// One client of a bench: a producer, a consumer or a queue worker, so that one driver runs all.
package enum BenchClient: ClientMachine {
    case producer(any ProducingLoad)
    case consumer(ConsumeLoad)
    case worker(QueueLoad)

    package func step(_ event: LinkEvent, at now: Instant) -> [LinkEffect] {
        switch self {
        case .producer(let load): load.step(event, at: now)
        case .consumer(let load): load.step(event, at: now)
        case .worker(let load): load.step(event, at: now)
        }
    }

    package func receive(_ frame: RawSpan, on link: LinkID, at now: Instant) -> [LinkEffect] {
        switch self {
        case .producer(let load): load.receive(frame, on: link, at: now)
        case .consumer(let load): load.receive(frame, on: link, at: now)
        case .worker(let load): load.receive(frame, on: link, at: now)
        }
    }

    /// Knows the cluster and waits for `start`.
    package var isReady: Bool {
        switch self {
        case .producer(let load): load.isReady
        case .consumer(let load): load.isReady
        case .worker(let load): load.client.isAssigned || load.isDone
        }
    }

    /// Nothing left to do, or in flight.
    var isDone: Bool {
        switch self {
        case .producer(let load): load.isDone
        case .consumer(let load): load.isDone
        case .worker(let load): load.isDone
        }
    }

    package var unreachable: String? {
        switch self {
        case .producer(let load): load.unreachable
        case .consumer(let load): load.cluster.unreachable
        case .worker(let load): load.client.cluster.unreachable
        }
    }

    package var authenticationFailure: String? {
        switch self {
        case .producer(let load): load.authenticationFailure
        case .consumer(let load): load.cluster.authenticationFailure
        case .worker(let load): load.client.cluster.authenticationFailure
        }
    }

    package var tally: BenchTally {
        switch self {
        case .producer(let load): load.tally
        case .consumer(let load): load.tally
        case .worker(let load): load.tally
        }
    }

    package func start(at now: Instant, records: Int?) {
        switch self {
        case .producer(let load): load.start(at: now, records: records)
        case .consumer(let load): load.start()
        case .worker(let load): load.start(at: now)
        }
    }

    /// Counts from here on.
    func measure(from now: Instant, interval: IntervalLatency?) {
        switch self {
        case .producer(let load): load.measure(from: now, interval: interval)
        case .consumer(let load): load.measure(from: now, interval: interval)
        case .worker(let load): load.measure(interval: interval)
        }
    }

    /// Begins nothing new. What was due by then is still sent.
    package func stop(at now: Instant) {
        switch self {
        case .producer(let load): load.stop(at: now)
        case .consumer(let load): load.stop()
        case .worker(let load): load.stop()
        }
    }
}
