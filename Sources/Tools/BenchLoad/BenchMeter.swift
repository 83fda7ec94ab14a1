import ClientRuntime
import Glibc
import Records
package import Vocabulary

/// Counts for all clients of a run, so that memory and the cost of a sample do not grow with their number.
package final class BenchMeter {
    /// The order of the latencies in a sample.
    package enum Latency: Int, CaseIterable {
        case acknowledgement, consumption
        /// The two parts of `acknowledgement`: before and after the producer accepts the record.
        case sendDelay, publish
    }

    /// Including the warm-up.
    package struct Totals {
        package var acknowledged: Int = 0
        package var failed: Int = 0
        package var repeated: Int = 0
        package var reordered: Int = 0
        /// Read before they were due, which shows an error between two clocks.
        package var early: Int = 0

        package init() {}
    }

    package let timeline: BenchTimeline = BenchTimeline(latencyKinds: Latency.allCases.count)
    package let acknowledged: RecordLedger = RecordLedger()
    package let subscriptions: [RecordLedger]
    package private(set) var totals: Totals = Totals()
    /// No record is due after this, even if the loop overruns it.
    package var scheduleEnd: Instant = .distantFuture
    /// Consumers stop fetching once they have read so many more records.
    package var readsLeft: Int = .max
    /// Produce responses with a throttle time, including the warm-up.
    package internal(set) var throttledCount: Int = 0
    // These start again after the warm-up.
    package internal(set) var produced: BenchTally = BenchTally()
    package internal(set) var consumed: BenchTally = BenchTally()
    package internal(set) var commitCount: Int = 0
    package internal(set) var rebalanceCount: Int = 0
    private var sendDelay: BenchTally = BenchTally()
    private var publish: BenchTally = BenchTally()
    private(set) var measuredFrom: Instant = Instant(nanoseconds: 0)
    private let run: Int
    private let reportsReads: Bool
    /// Unix time minus monotonic time. It is read once, so a step of the clock during the run has no effect.
    private let clockOffset: Int64
    /// The Unix times that a stamp of this run can have, with ample room for a wrong clock.
    private let plausibleTimes: Range<Int64>

    /// - Parameter reportsReads: whether throughput means records read, and not records acknowledged.
    package init(run: Int = 0, subscriptions: Int = 0, reportsReads: Bool) {
        (self.run, self.reportsReads) = (run & RecordStamp.runMask, reportsReads)
        self.subscriptions = (0..<subscriptions).map { _ in RecordLedger() }
        var time = timespec()
        clock_gettime(CLOCK_REALTIME, &time)
        let (unix, year) = (Int64(time.tv_sec * 1_000_000_000 + time.tv_nsec), Int64(365 * 86_400e9))
        clockOffset = unix - now().nanoseconds
        plausibleTimes = unix - year..<unix + year
    }

    package var reported: BenchTally { reportsReads ? consumed : produced }
    package var latencies: [LatencyHistogram] { [produced, consumed, sendDelay, publish].map(\.latency) }
    package var errors: [String: Int] { produced.errors.merging(consumed.errors, uniquingKeysWith: +) }
    package var hasReadAll: Bool { subscriptions.allSatisfy { $0.hasReached(acknowledged) } }

    package var counts: BenchTimeline.Counts {
        BenchTimeline.Counts(
            records: reported.records, bytes: reported.bytes,
            failed: produced.failedRecords + consumed.failedRecords,
            acknowledged: produced.records, consumed: consumed.records,
            backlog: subscriptions.reduce(0) { $0 + acknowledged.extent - $1.extent })
    }

    package func instant(atUnixMs time: Int64) -> Instant {
        Instant(nanoseconds: time * 1_000_000 - clockOffset)
    }

    /// Discards the warm-up's figures. Failed records still count.
    package func measure(from start: Instant) {
        func restart(_ tally: inout BenchTally, _ kind: Latency) {
            let old = exchange(&tally, with: BenchTally())
            if old.failedRecords > 0 { (tally.errors, tally.failedRecords) = (old.errors, old.failedRecords) }
            tally.interval = timeline.latencies[kind.rawValue]
        }
        restart(&produced, .acknowledgement)
        restart(&consumed, .consumption)
        restart(&sendDelay, .sendDelay)
        restart(&publish, .publish)
        (measuredFrom, commitCount, rebalanceCount) = (start, 0, 0)
    }

    func stamp(_ sequence: Int, of stream: RecordStream, due: Instant) -> RecordStamp {
        RecordStamp(
            dueNanoseconds: due.nanoseconds + clockOffset, run: run, stream: stream, sequence: sequence)
    }

    func didAcknowledge(_ count: Int, bytes: Int) {
        totals.acknowledged += count
        produced.records += count
        produced.bytes += bytes
    }

    func didFail(_ count: Int, _ error: String) {
        totals.failed += count
        produced.failed(error, records: count)
    }

    /// A record counts in the phase in which it finishes, or an overloaded run could have no latencies at all.
    func timeAcknowledgement(due: Instant, sent: Instant, count: Int, at now: Instant) {
        produced.took(now - due, count: count)
        sendDelay.took(sent - due, count: count)
        publish.took(now - sent, count: count)
    }

    /// - Returns: whether the record belongs to this run and is new to the subscription.
    func didRead(_ record: RecordView, in payload: RawSpan, offset: Int64, subscription: Int, at now: Instant)
        -> Bool
    {
        guard let stamp = RecordStamp(of: record, in: payload), stamp.run == run,
            plausibleTimes.contains(stamp.dueNanoseconds)
        else { return false }
        switch subscriptions[subscription].add(
            stamp.sequence..<stamp.sequence + 1, of: stamp.stream, lastOffset: Int(offset))
        {
        case .inOrder: break
        case .reordered: totals.reordered += 1
        case .repeated:
            totals.repeated += 1
            return false
        }
        let latency = now.nanoseconds + clockOffset - stamp.dueNanoseconds
        if latency < 0 { totals.early += 1 }
        consumed.records += 1
        consumed.took(latency)
        return true
    }
}
