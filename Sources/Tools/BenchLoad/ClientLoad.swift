package import Client
import ClientRuntime
package import Vocabulary

/// One producer of a bench that sends as the clients that people have: records are handed in one by one, gathered in a buffer, and leave
/// in batches, one for each partition in a request to their broker. Its settings are those of Apache Kafka's Java client.
package final class ClientLoad: ProducingLoad {
    /// A record that the producer holds. Its id is its index in `pending`.
    private struct Pending {
        let due: Instant
        let sent: Instant
        let stream: RecordStream
        let sequence: Int
    }

    private var client: ProducerClient
    private let meter: BenchMeter
    private let plan: ProducePlan
    private let index: Int
    /// Indexes into the plan's topics.
    private let topics: Range<Int>
    private let values: [[UInt8]]
    private var chance: SeededGenerator
    private var pending: [Pending] = []
    private var freeIDs: [Int] = []
    /// The next number in each stream, by topic and partition.
    private var sequences: [[Int]]
    private var accepted = 0
    private let limit: Int
    private var schedule: SendSchedule?
    private var isSendingNew = false
    private var stoppedAt: Instant?
    private var isFlushed = false
    /// Requests that go out one by one, a system call each, as from that client's network thread.
    private var unsent: [LinkEffect] = []

    package init(_ plan: ProducePlan, index: Int, values: [[UInt8]], cluster: Cluster.Settings, meter: BenchMeter) {
        (self.plan, self.index, self.values, self.meter) = (plan, index, values, meter)
        chance = SeededGenerator(seed: UInt64(index) + 1)
        limit = plan.recordLimit(ofProducer: index)
        let own = index % plan.topics.count
        topics = plan.spreadsProducers ? own..<own + 1 : plan.topics.indices
        sequences = topics.map { _ in [] }
        var settings = plan.settings
        (settings.seed, settings.awaitsFirstAcknowledgement) = (UInt64(index) + 1, settings.isIdempotent)
        settings.allowsReordering = true
        client = ProducerClient(cluster: cluster, producer: settings)
        for topic in plan.topics[topics] { client.follow(topic) }
    }

    package var cluster: Cluster { client.cluster }

    package var isReady: Bool {
        plan.topics[topics].allSatisfy { name in
            guard let topic = client.cluster.view.topics[name] else { return false }
            return !topic.partitions.isEmpty && topic.partitions.allSatisfy { $0.leader != BrokerID.none }
        }
    }

    package var isDone: Bool { hasSentAll && pending.count == freeIDs.count && !(isSendingNew && cluster.hasUnconfirmedSends) }
    package var scheduledCount: Int { accepted + (stoppedAt.map(due) ?? 0) }
    package var unfinishedCount: Int { pending.count - freeIDs.count + (stoppedAt.map(due) ?? 0) }
    private var hasSentAll: Bool { accepted == limit || stoppedAt.map { !isSendingNew || due(at: $0) == 0 } == true }

    package func start(at now: Instant) {
        let count = Double(plan.producerCount)
        schedule = plan.recordsPerSecond.map {
            SendSchedule(start: now, recordsPerSecond: $0 / count, phase: Double(index) / count)
        }
        isSendingNew = true
    }

    package func abandonUnsent() { isSendingNew = false }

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
        collect(at: now)
        return [.wake(at: now)]
    }

    // MARK: - Records

    private func proceed(_ effects: [LinkEffect], at now: Instant) -> [LinkEffect] {
        var effects = effects
        collect(at: now)
        guard isSendingNew else { return effects }
        // What is ready goes out first, and answers are looked at between: that client hands records in on another thread.
        let isSending = (unsent + effects).contains { if case .send = $0 { true } else { false } }
        if !isSending {
            let before = accepted
            handIn(at: now)
            if client.producer.needsStep { effects += client.step(.woke, at: now) }
            // A full buffer is tried again when responses come.
            if accepted > before, due(at: now) > 0 { effects.append(.wake(at: now)) }
        } else if due(at: now) > 0 {
            effects.append(.wake(at: now))
        }
        if hasSentAll, !isFlushed || cluster.hasUnconfirmedSends {
            isFlushed = true
            effects += client.flush(at: now)
        }
        // With acks=0, sending finishes a batch.
        collect(at: now)
        if let schedule, !hasSentAll, due(at: now) == 0 {
            // At a high rate, a wake for each record would keep the loop spinning. Records that linger can wait a little.
            let earliest = Instant(nanoseconds: now.nanoseconds + (plan.settings.lingerMs > 0 ? 500_000 : 0))
            effects.append(.wake(at: max(earliest, schedule.time(of: accepted))))
        }
        return effects
    }

    /// Appends about one batch, so that responses and other clients do not wait long.
    private func handIn(at now: Instant) {
        let perBatch = min(plan.settings.batchBytes, 64 << 10) / (plan.bytesPerRecord + 8)
        let count = min(due(at: now), max(16, perBatch, client.producer.activePartitionCount))
        var record = RecordToSend(value: [], timestamp: wallClock())
        if plan.stampsHeader {
            record.headers = [.init(keyBytes: RecordStamp.headerKey, value: [UInt8](repeating: 0, count: RecordStamp.byteCount))]
        }
        var metadata: ClusterView.Topic?
        for _ in 0..<count {
            let own = accepted % topics.count
            let name = plan.topics[topics.lowerBound + own]
            if metadata == nil || topics.count > 1 { metadata = client.cluster.view.topics[name] }
            guard let metadata, !metadata.partitions.isEmpty else { return client.cluster.refresh() }
            if plan.keys > 0 { record.key = nextKey() }
            let number =
                record.key.map { partition(ofKey: $0, count: metadata.partitions.count) }
                ?? client.producer.stickyPartition(of: name, metadata, bytes: plan.recordSize + Self.recordOverhead)
            record.partition = number
            while sequences[own].count <= number { sequences[own].append(0) }
            let entry = Pending(
                due: schedule?.time(of: accepted) ?? now, sent: now,
                stream: RecordStream(producer: index, topic: topics.lowerBound + own, partition: number), sequence: sequences[own][Int(number)])
            fill(&record, for: entry)
            guard client.append(record, to: name, id: freeIDs.last ?? pending.count, at: now) == .accepted else { return }
            if let id = freeIDs.popLast() { pending[id] = entry } else { pending.append(entry) }
            sequences[own][Int(number)] += 1
            accepted += 1
        }
    }

    /// What `Producer` allows for a record besides its key and value.
    private static let recordOverhead = 70

    private func nextKey() -> [UInt8] {
        var key = ProducePlan.key(plan.cyclesKeys ? accepted % plan.keys : Int.random(in: 0..<plan.keys, using: &chance))
        key.removeFirst(ProducePlan.keyDigits - plan.keyLength)
        return key
    }

    private func fill(_ record: inout RecordToSend, for entry: Pending) {
        let value = values[(accepted + index) % values.count]
        guard plan.stampsTimes else { return record.value = value }
        let stamp = meter.stamp(entry.sequence, of: entry.stream, due: entry.due)
        // Reuses the previous record's memory.
        record.value?.removeAll(keepingCapacity: true)
        record.value?.append(contentsOf: value)
        if plan.stampsHeader {
            record.headers[0].value?.withUnsafeMutableBytes { stamp.write(to: $0, at: 0) }
        } else {
            record.value?.withUnsafeMutableBytes { stamp.write(to: $0, at: 0) }
        }
    }

    /// How many records may be handed in now; as many as the buffer takes where there is no rate.
    private func due(at now: Instant) -> Int {
        guard let schedule else { return stoppedAt == nil ? limit - accepted : 0 }
        return max(0, min(schedule.count(dueBy: min(now, stoppedAt ?? meter.scheduleEnd)), limit) - accepted)
    }

    private func collect(at now: Instant) {
        meter.throttledCount += client.takeThrottledCount()
        for report in client.takeReports() {
            meter.produced.requests += 1
            if let error = report.error { meter.didFail(report.ids.count, "\(error)") } else { acknowledge(report, at: now) }
            freeIDs += report.ids
        }
    }

    private func acknowledge(_ report: Producer.Report, at now: Instant) {
        let (ids, base) = (report.ids, Int(report.baseOffset.value))
        meter.didAcknowledge(ids.count, bytes: ids.count * plan.bytesPerRecord)
        var at = 0
        while at < ids.count {
            // Consecutive records that were sent together, and due within 10 µs, are counted in one step.
            let first = pending[ids[at]]
            var count = 1
            while at + count < ids.count, case let next = pending[ids[at + count]], next.sent == first.sent,
                next.due - first.due < 10_000, next.sequence == first.sequence + count
            { count += 1 }
            at += count
            meter.timeAcknowledgement(due: first.due, sent: first.sent, count: count, at: now)
            guard plan.stampsTimes else { continue }
            meter.acknowledged.add(first.sequence..<first.sequence + count, of: first.stream, lastOffset: base < 0 ? .max : base &+ at &- 1)
        }
    }
}
