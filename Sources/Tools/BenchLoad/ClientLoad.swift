package import Client
import ClientRuntime
package import Vocabulary

/// One producer of a bench that sends as the clients that people have: records are handed in one by one, gathered in a buffer, and leave
/// in batches, one for each partition in a request to their broker. Its settings are those of Apache Kafka's Java client.
package final class ClientLoad: ProducingLoad {
    /// A record or a repeated batch that the producer holds. Its id is its index in `pending`.
    private struct Pending {
        let due: Instant
        let sent: Instant
        let stream: RecordStream
        let sequence: Int
        var recordsLeft: Int = 1
    }

    private var client: ProducerClient
    private let meter: BenchMeter
    private let plan: ProducePlan
    private let index: Int
    /// Indexes into the plan's topics.
    private let topics: Range<Int>
    private let values: [[UInt8]]
    /// Set if records need no key, stamp or schedule, so that whole batches can be repeated.
    private let template: BatchTemplate?
    private var chance: SeededGenerator
    private var pending: [Pending] = []
    private var freeIDs: [Int] = []
    /// The next number in each stream, by topic and partition.
    private var sequences: [[Int]]
    private var accepted = 0
    private var finished: Int = 0
    private let limit: Int
    private var schedule: SendSchedule?
    private var isSendingNew = false
    private var stoppedAt: Instant?
    private var isFlushed = false
    /// A record was refused, and no response has come and no batch has ended since.
    private var isFull: Bool = false
    /// Requests that go out one by one, a system call each, as from that client's network thread.
    private var unsent: ArraySlice<LinkEffect> = []
    /// When the client wants its next step. This load's own wake-ups need none.
    private var clientDue: Instant = Instant(nanoseconds: .min)

    package init(_ plan: ProducePlan, index: Int, values: [[UInt8]], cluster: Cluster.Settings, meter: BenchMeter) {
        (self.plan, self.index, self.values, self.meter) = (plan, index, values, meter)
        chance = SeededGenerator(seed: UInt64(index) + 1)
        limit = plan.recordLimit(ofProducer: index)
        let own = index % plan.topics.count
        topics = plan.spreadsProducers ? own..<own + 1 : plan.topics.indices
        sequences = topics.map { _ in [] }
        let repeats = plan.keys == 0 && !plan.stampsTimes && plan.recordsPerSecond == nil && topics.count == 1
        template = repeats ? BatchTemplate(plan, using: &chance) : nil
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

    package var isDone: Bool { hasSentAll && finished == accepted && !(isSendingNew && cluster.hasUnconfirmedSends) }
    package var scheduledCount: Int { accepted + (stoppedAt.map(due) ?? 0) }
    package var unfinishedCount: Int { accepted - finished + (stoppedAt.map(due) ?? 0) }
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
        if case .woke = event, now < clientDue {} else { step(client: event, at: now) }
        collect(at: now)
        // What is ready goes out first, and responses are read in between: that client hands records in on another thread.
        let isSending = unsent.contains { if case .send = $0 { true } else { false } }
        var due: Instant = isSendingNew ? proceed(at: now, handsIn: !isSending) : .distantFuture
        var next: [LinkEffect] = []
        while let effect = unsent.popFirst() {
            next.append(effect)
            if case .send = effect { break }
        }
        if unsent.isEmpty { unsent = [] } else { due = now }
        next.append(.wake(at: min(due, clientDue)))
        return next
    }

    package func receive(_ frame: RawSpan, on link: LinkID, at now: Instant) -> [LinkEffect] {
        queue(client.receive(frame, on: link, at: now))
        isFull = false
        collect(at: now)
        return [.wake(at: now)]
    }

    private func step(client event: LinkEvent, at now: Instant) {
        clientDue = .distantFuture
        queue(client.step(event, at: now))
    }

    private func queue(_ effects: [LinkEffect]) {
        for effect in effects {
            if case .wake(let time) = effect { clientDue = min(clientDue, time) } else { unsent.append(effect) }
        }
    }

    // MARK: - Records

    /// - Returns: when more records are due. A full buffer is tried again when responses come.
    private func proceed(at now: Instant, handsIn: Bool) -> Instant {
        if handsIn, !isFull { isFull = !handIn(at: now) }
        if client.producer.needsStep { step(client: .woke, at: now) }
        if hasSentAll, !isFlushed || cluster.hasUnconfirmedSends {
            isFlushed = true
            queue(client.flush(at: now))
        }
        // With acks=0, sending finishes a batch.
        collect(at: now)
        if !isFull, due(at: now) > 0 { return now }
        guard let schedule, !hasSentAll, !isFull else { return .distantFuture }
        // At a high rate, a wake for each record would keep the loop spinning. Records that linger can wait a little.
        return max(Instant(nanoseconds: now.nanoseconds + (plan.settings.lingerMs > 0 ? 500_000 : 0)), schedule.time(of: accepted))
    }

    /// Appends about one request's records, so that responses and other clients do not wait long.
    /// - Returns: false if the producer refused one.
    private func handIn(at now: Instant) -> Bool {
        let count = min(due(at: now), max(16, Self.handInBytes / (plan.bytesPerRecord + 8), client.producer.activePartitionCount))
        if count == 0 { return true }
        if let template, due(at: now) >= template.recordCount, let topic = client.cluster.view.topics[plan.topics[topics.lowerBound]], !topic.partitions.isEmpty {
            return handIn(template, to: topic, at: now)
        }
        var record = RecordToSend(value: [], timestamp: wallClock())
        if plan.stampsHeader {
            record.headers = [.init(keyBytes: RecordStamp.headerKey, value: [UInt8](repeating: 0, count: RecordStamp.byteCount))]
        }
        var (own, name, metadata): (Int, String, ClusterView.Topic?) = (-1, "", nil)
        for _ in 0..<count {
            if own < 0 || topics.count > 1 {
                own = accepted % topics.count
                name = plan.topics[topics.lowerBound + own]
                metadata = client.cluster.view.topics[name]
            }
            guard let metadata, !metadata.partitions.isEmpty else {
                client.cluster.refresh()
                step(client: .woke, at: now)
                return false
            }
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
            guard client.producer.append(record, to: name, metadata, id: freeIDs.last ?? pending.count, at: now) == .accepted else { return false }
            add(entry)
            sequences[own][Int(number)] += 1
        }
        return true
    }

    private func handIn(_ template: BatchTemplate, to topic: ClusterView.Topic, at now: Instant) -> Bool {
        let (name, count) = (plan.topics[topics.lowerBound], template.recordCount)
        let batch = template.batch(count, .init(time: wallClock()), lane: 0, keys: [], using: &chance) { _ in invariantFailed("a repeated batch has no stamps") }
        let stream = RecordStream(producer: index, topic: topics.lowerBound, partition: 0)
        for _ in 0..<min(due(at: now) / count, max(1, Self.handInBytes / plan.settings.batchBytes)) {
            guard client.producer.append(batch: batch, recordCount: count, to: name, topic, id: freeIDs.last ?? pending.count, at: now) == .accepted else { return false }
            add(Pending(due: now, sent: now, stream: stream, sequence: 0, recordsLeft: count))
        }
        return true
    }

    private func add(_ entry: Pending) {
        if let id = freeIDs.popLast() { pending[id] = entry } else { pending.append(entry) }
        accepted += entry.recordsLeft
    }

    private static let handInBytes: Int = 96 << 10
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
            isFull = false
            meter.produced.requests += 1
            if let error = report.error { meter.didFail(report.ids.count, "\(error)") } else { acknowledge(report, at: now) }
            finished += report.ids.count
            for id in report.ids {
                pending[id].recordsLeft -= 1
                if pending[id].recordsLeft == 0 { freeIDs.append(id) }
            }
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
                next.due - first.due < 10_000, !plan.stampsTimes || next.sequence == first.sequence + count
            { count += 1 }
            at += count
            meter.timeAcknowledgement(due: first.due, sent: first.sent, count: count, at: now)
            guard plan.stampsTimes else { continue }
            meter.acknowledged.add(first.sequence..<first.sequence + count, of: first.stream, lastOffset: base < 0 ? .max : base &+ at &- 1)
        }
    }
}
