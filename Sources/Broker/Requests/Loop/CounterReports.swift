import BrokerRuntime
import Messages
import Partitions
import Vocabulary

/// What comes of a loop's counters: how long requests took that are answered, and when all of it is published.
struct CounterReports {
    /// Requests answered since the host last said what time it is. Only then is it known how long they took.
    private var answered: [(apiKey: Int16, receivedAt: Instant)] = []
    private var publishedAt: Instant
    private var changesPublished: UInt64 = 0
    private var traffic: TrafficRecorder

    private static let publishedEveryMs: Int64 = 250

    init(now: Instant) { (publishedAt, traffic) = (now, TrafficRecorder(now: now)) }

    mutating func noteAnswered(_ apiKey: Int16, receivedAt: Instant) { answered.append((apiKey, receivedAt)) }

    mutating func noteConsumed(bytes: Int) { traffic.recordFetch(bytes: bytes) }

    /// The host has handed the answers to their sockets, and it is later now.
    mutating func countAnswered(in counters: inout LoopCounters, now: Instant) {
        if answered.isEmpty { return }
        for request in answered {
            counters.request(request.apiKey, nanoseconds: now - request.receivedAt)
            if request.apiKey == ApiKey.produce.rawValue { traffic.recordProduce(nanoseconds: now - request.receivedAt) }
        }
        answered.removeAll(keepingCapacity: true)
    }

    /// - Returns: when to do it again, if something has been counted since.
    mutating func publish(_ counters: LoopCounters, of loop: LoopID, to metrics: Metrics, at moment: Moment) -> Instant? {
        let now = moment.instant
        let changes = counters.changes + counters.connectionsOpened + counters.connectionsClosed + counters.connectionsMoved
        if changes == changesPublished { return nil }
        let due = publishedAt.adding(milliseconds: Self.publishedEveryMs)
        guard now >= due else { return due }
        (publishedAt, changesPublished) = (now, changes)
        metrics.publish(counters, of: loop)
        traffic.report(counters, to: metrics.history, now: moment)
        return nil
    }
}
