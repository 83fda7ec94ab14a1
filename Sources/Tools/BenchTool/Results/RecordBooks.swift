import BenchLoad
import JSONValues

/// What became of every record of a run, including its warm-up.
struct RecordBooks {
    typealias Ledger = [RecordStream: RecordLedger.Entry]

    /// Summed over the subscriptions. Each acknowledged record is received, lost or unread.
    struct Deliveries {
        var received: Int = 0
        /// Missing although the subscription has read past its place in the log.
        var lost: Int = 0
        var unread: Int = 0
        /// Read, although its producer got no acknowledgement.
        var unacknowledged: Int = 0
    }

    private(set) var unfinished: Int
    private(set) var totals: BenchMeter.Totals
    /// Nil without consumers, and for one of several generators, whose records others read.
    private(set) var deliveries: Deliveries?
    private var scheduled: Int
    private var acknowledged: Ledger
    private var subscriptions: [Ledger]

    init(_ loop: BenchLoop, isPartial: Bool) {
        scheduled = loop.producers.reduce(0) { $0 + $1.scheduledCount }
        unfinished = loop.producers.reduce(0) { $0 + $1.unfinishedCount }
        (totals, acknowledged, subscriptions) = (
            loop.meter.totals, loop.meter.acknowledged.entries, loop.meter.subscriptions.map(\.entries)
        )
        if !isPartial { balance() }
    }

    var subscriptionCount: Int { subscriptions.count }
    /// The records that did not arrive, apart from those that failed with an error.
    var missingCount: Int { unfinished + (deliveries.map { $0.lost + $0.unread } ?? 0) }

    /// Adds another generator's records. `balance` must follow the last.
    mutating func add(_ other: RecordBooks) {
        scheduled += other.scheduled
        unfinished += other.unfinished
        for (_, field) in Self.totalFields { totals[keyPath: field] += other.totals[keyPath: field] }
        acknowledged.merge(other.acknowledged) { own, _ in own }
        var repeated = 0
        for (index, ledger) in zip(subscriptions.indices, other.subscriptions) {
            subscriptions[index].merge(ledger) {
                repeated += Self.count($0.sequences.intersection($1.sequences))
                return RecordLedger.Entry(
                    sequences: $0.sequences.union($1.sequences), lastOffset: max($0.lastOffset, $1.lastOffset)
                )
            }
        }
        totals.repeated += repeated
    }

    mutating func balance() {
        guard !subscriptions.isEmpty else { return }
        var sum = Deliveries()
        for ledger in subscriptions {
            let positions = Dictionary(
                ledger.map { ($0.key.partitionID, $0.value.lastOffset) }, uniquingKeysWith: max)
            for (stream, sent) in acknowledged {
                let read = ledger[stream]?.sequences ?? RangeSet()
                let missing = sent.sequences.subtracting(read)
                let passed =
                    positions[stream.partitionID] ?? -1 >= sent.lastOffset
                    ? Int.max : read.ranges.last?.upperBound ?? 0
                for range in missing.ranges {
                    if range.lowerBound < passed {
                        sum.lost += range.count
                    } else {
                        sum.unread += range.count
                    }
                }
                sum.received += Self.count(sent.sequences) - Self.count(missing)
            }
            sum.unacknowledged += ledger.values.reduce(0) { $0 + Self.count($1.sequences) }
        }
        sum.unacknowledged -= sum.received
        deliveries = sum
    }

    private static func count(_ set: RangeSet<Int>) -> Int { set.ranges.reduce(0) { $0 + $1.count } }

    // MARK: - Reporting

    var figures: [(name: String, count: Int)] {
        let sent = [
            ("scheduled", scheduled), ("acknowledged", totals.acknowledged), ("failed", totals.failed),
            ("unfinished", unfinished),
        ]
        guard let deliveries else { return sent }
        return sent + [
            ("subscriptions", subscriptions.count), ("received", deliveries.received),
            ("lost", deliveries.lost),
            ("unread", deliveries.unread), ("repeated", totals.repeated), ("reordered", totals.reordered),
            ("unacknowledged", deliveries.unacknowledged),
        ]
    }

    var errors: [String: Int] {
        [
            "records were unsent or unacknowledged at the end, and are missing from the latencies":
                unfinished,
            "acknowledged records were lost": deliveries?.lost ?? 0,
            "acknowledged records were not read by the end": deliveries?.unread ?? 0,
        ].filter { $0.value > 0 }
    }

    var warnings: [String] {
        [
            (totals.repeated, "records were read again"),
            (totals.reordered, "records were read out of order"),
            (
                totals.early,
                "records were read before they were due, so the generators' clocks differ and end-to-end latency is wrong"
            ),
        ].filter { $0.0 > 0 }.map { "\($0) \($1)" }
    }

    // MARK: - Saving for a merge

    private static var totalFields: [(String, WritableKeyPath<BenchMeter.Totals, Int>)] {
        [
            ("acknowledged", \.acknowledged), ("failed", \.failed), ("repeated", \.repeated),
            ("reordered", \.reordered), ("early", \.early),
        ]
    }

    var saved: JSON {
        func save(_ ledger: Ledger) -> JSON {
            .array(
                ledger.sorted { $0.key.id < $1.key.id }.map { stream, entry in
                    // The id is text, because tools such as jq would round it.
                    [
                        "stream": .string(String(stream.id)),
                        "lastOffset": .of(min(entry.lastOffset, ResultCheck.countMax)),
                        "ranges": .array(
                            entry.sequences.ranges.flatMap { [.of($0.lowerBound), .of($0.count)] }),
                    ]
                })
        }
        return JSON.object(Self.totalFields.map { ($0, .of(totals[keyPath: $1])) }).adding([
            "scheduled": .of(scheduled), "unfinished": .of(unfinished), "sent": save(acknowledged),
            "read": .array(subscriptions.map(save)),
        ])
    }

    init(saved: ResultCheck) throws {
        func load(_ field: ResultCheck) throws -> Ledger {
            try field.elements().reduce(into: [:]) { ledger, entry in
                let id = Int(try entry["stream"].text())
                try entry["stream"].require(id != nil, "a number")
                ledger[RecordStream(id: id ?? 0)] = RecordLedger.Entry(
                    sequences: RangeSet(try entry["ranges"].pairs().map { $0..<$0 + $1 }),
                    lastOffset: try entry["lastOffset"].count())
            }
        }
        (scheduled, unfinished) = (try saved["scheduled"].count(), try saved["unfinished"].count())
        (acknowledged, subscriptions) = (try load(saved["sent"]), try saved["read"].elements().map(load))
        totals = try Self.totalFields.reduce(into: BenchMeter.Totals()) {
            $0[keyPath: $1.1] = try saved[$1.0].count()
        }
    }
}
