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

    mutating func noteProduceWaits(_ waits: ProducePhases) { traffic.recordWaits(waits) }

    mutating func noteConsumed(bytes: Int) { traffic.recordFetch(bytes: bytes) }

    /// The host has handed the answers to their sockets, and it is later now.
    mutating func countAnswered(in counters: inout LoopCounters, now: Instant) {
        for request in answered {
            counters.request(request.apiKey, nanoseconds: now - request.receivedAt)
            if request.apiKey == ApiKey.produce.rawValue { traffic.recordProduce(nanoseconds: now - request.receivedAt) }
        }
        answered.removeAll(keepingCapacity: true)
    }

    var hasAnswered: Bool { !answered.isEmpty }

    /// Nil if nothing has been counted since the last one.
    func nextPublication(changes: UInt64) -> Instant? {
        changes == changesPublished ? nil : publishedAt.adding(milliseconds: Self.publishedEveryMs)
    }

    @inline(never)
    mutating func publish(_ counters: LoopCounters, of loop: LoopID, to metrics: Metrics, at moment: Moment) {
        (publishedAt, changesPublished) = (moment.instant, counters.changes)
        metrics.publish(counters, of: loop)
        traffic.report(counters, to: metrics.history, now: moment)
    }
}
