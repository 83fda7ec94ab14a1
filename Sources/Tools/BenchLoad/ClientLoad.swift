package import Client
import ClientRuntime
package import Vocabulary

/// One producer of a bench that sends as the clients that people have: records are handed in one by one, gathered in a buffer, and leave
/// in batches, one for each partition in a request to their broker. Its settings are those of Apache Kafka's Java client.
package final class ClientLoad: ProducingLoad {
    private var client: ProducerClient
    package private(set) var tally = BenchTally()
    private let plan: ProducePlan
    private let values: [[UInt8]]
    private var chance: SeededGenerator
    /// Without a rate: when each record was handed in, by its number. A ring that grows to `timesMax`.
    private var times: [Int64] = []
    private static let timesMax = 1 << 20
    private var accepted = 0
    private var recordsLeft = Int.max
    private var startedAt: Instant?
    private var measuredFrom = Instant(nanoseconds: 0)
    private var stoppedAt: Instant?
    private var isFlushed = false
    /// Requests that go out one by one, a system call each, as from that client's network thread.
    private var unsent: [LinkEffect] = []

    init(_ plan: ProducePlan, index: Int, values: [[UInt8]], cluster: Cluster.Settings) {
        self.plan = plan
        chance = SeededGenerator(seed: UInt64(index) + 1)
        var settings = Producer.Settings()
        settings.acks = plan.acks
        settings.isIdempotent = plan.isIdempotent
        settings.batchBytes = plan.batchBytes
        settings.lingerMs = plan.lingerMs
        settings.inFlightMax = plan.inFlightMax
        settings.codec = plan.codec
        settings.seed = UInt64(index) + 1
        client = ProducerClient(cluster: cluster, producer: settings)
        self.values = values
        for topic in plan.topics { client.follow(topic) }
        tally = newTally
    }

    private var newTally: BenchTally {
        var tally = BenchTally()
        tally.latencyKind = "acknowledgement"
        return tally
    }

    package var unreachable: String? { client.cluster.unreachable }
    package var authenticationFailure: String? { client.cluster.authenticationFailure }

    package var isReady: Bool {
        plan.topics.allSatisfy { name in
            guard let topic = client.cluster.view.topics[name] else { return false }
            return !topic.partitions.isEmpty && topic.partitions.allSatisfy { $0.leader != BrokerID.none }
        }
    }

    package var isDone: Bool { (stoppedAt != nil || recordsLeft == 0) && due(at: stoppedAt ?? .distantFuture) == 0 && client.producer.isEmpty }

    package func start(at now: Instant, records: Int?) {
        startedAt = now
        recordsLeft = records ?? .max
    }

    package func measure(from now: Instant, interval: IntervalLatency?) {
        tally = newTally
        tally.interval = interval
        measuredFrom = now
    }

    package func stop(at now: Instant) { stoppedAt = now }

    package func step(_ event: LinkEvent, at now: Instant) -> [LinkEffect] {
        // A wake-up that only sends the next request needs no step.
        var isSendingOnly = false
        if case .woke = event { isSendingOnly = unsent.count { if case .send = $0 { true } else { false } } > 1 }
        if isSendingOnly { collect(at: now) } else { unsent += proceed(client.step(event, at: now), at: now) }
        var next: [LinkEffect] = []
        while let effect = unsent.first {
            unsent.removeFirst()
            next.append(effect)
            if case .send = effect { break }
        }
        return unsent.isEmpty ? next : next + [.wake(at: now)]
    }

    package func receive(_ frame: RawSpan, on link: LinkID, at now: Instant) -> [LinkEffect] {
        unsent += client.receive(frame, on: link, at: now)
        return [.wake(at: now)]
    }

    // MARK: - Records

    private func proceed(_ effects: [LinkEffect], at now: Instant) -> [LinkEffect] {
        var effects = effects
        collect(at: now)
        guard let startedAt, startedAt <= now else {
            if let startedAt { effects.append(.wake(at: startedAt)) }
            return effects
        }
        // What is ready goes out first, and answers are looked at between: that client hands records in on another thread.
        let isSending = (unsent + effects).contains { if case .send = $0 { true } else { false } }
        if !isSending {
            let before = accepted
            handIn(at: now)
            if accepted > before { effects += client.step(.woke, at: now) + [.wake(at: now)] }
        }
        if stoppedAt != nil || recordsLeft == 0, !isFlushed, due(at: now) == 0 {
            isFlushed = true
            effects += client.flush(at: now)
        }
        if let next = nextDue(at: now) { effects.append(.wake(at: next)) }
        return effects
    }

    private func handIn(at now: Instant) {
        let time = wallClock()
        for _ in 0..<min(due(at: now), max(Self.recordsAtOnce, client.producer.activePartitionCount)) {
            let key = plan.keys > 0 ? ProducePlan.key(Int.random(in: 0..<plan.keys, using: &chance)) : nil
            var value = values[accepted % values.count]
            if plan.stampsTimes {
                let stamp = plan.recordsPerSecond == nil ? now : dueTime(accepted)
                value.withUnsafeMutableBytes { $0.storeBytes(of: stamp.nanoseconds.bigEndian, as: Int64.self) }
            }
            let record = RecordToSend(key: key, value: value, timestamp: time)
            let topic = plan.topics[accepted % plan.topics.count]
            guard client.append(record, to: topic, id: accepted, at: now) == .accepted else { return }
            if plan.recordsPerSecond == nil {
                if times.count < Self.timesMax { times.append(0) }
                times[accepted % Self.timesMax] = now.nanoseconds
            }
            accepted += 1
            recordsLeft -= 1
        }
    }

    private static let recordsAtOnce = 16

    private func dueTime(_ number: Int) -> Instant {
        Instant(nanoseconds: startedAt!.nanoseconds + Int64(Double(number) * 1e9 / plan.recordsPerSecond!))
    }

    /// How many records may be handed in now; as many as the buffer takes where there is no rate.
    private func due(at now: Instant) -> Int {
        guard let startedAt else { return 0 }
        guard let rate = plan.recordsPerSecond else { return stoppedAt == nil ? min(recordsLeft, Self.timesMax / 2) : 0 }
        let elapsed = Double(min(now, stoppedAt ?? .distantFuture) - startedAt) / 1e9
        return min(max(0, Int(elapsed * rate) + 1 - accepted), recordsLeft)
    }

    private func nextDue(at now: Instant) -> Instant? {
        guard plan.recordsPerSecond != nil, recordsLeft > 0, stoppedAt == nil else { return nil }
        // A buffer that is full is tried again when answers come.
        return due(at: now) > 0 ? nil : dueTime(accepted)
    }

    private func collect(at now: Instant) {
        for report in client.takeReports() {
            tally.requests += 1
            if let error = report.error {
                tally.failed("\(error)", records: report.ids.count)
                continue
            }
            tally.records += report.ids.count
            tally.bytes += report.ids.count * plan.bytesPerRecord
            for id in report.ids {
                let start = plan.recordsPerSecond == nil ? times[id % Self.timesMax] : dueTime(id).nanoseconds
                if start >= measuredFrom.nanoseconds { tally.took(now.nanoseconds - start) }
            }
        }
    }
}
