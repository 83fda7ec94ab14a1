package import Client
import ClientRuntime
package import Vocabulary

/// One producer of a bench: sends prepared batches when their records are due, or as fast as they are acknowledged.
package final class ProduceLoad: ProducingLoad {
    /// Records that go one way: without keys one lane that takes the partitions in turn, a batch each; with keys a lane
    /// for each partition, as a key's records must all go there.
    struct Lane {
        /// Indexes into `targets`.
        let targets: Range<Int>
        var turn = 0
        var keys: [Int] = []
        var template = 0
        var sent = 0
        /// nil: as fast as possible.
        var schedule: SendSchedule?
    }
    struct Target {
        let place: TopicPartition
        let stream: RecordStream
        var sent = 0
        var epoch: Int16 = 0
        var sequence: Int32 = 0
    }
    struct Flight {
        let broker: BrokerID
        let target: Int
        let epoch: Int16
        let firstInStream: Int
        let lane: Int
        let first: Int
        let count: Int
        let batchBytes: Int
        let sentAt: Instant
    }
    enum Identity { case none, asking, given(id: Int64) }

    package internal(set) var cluster: Cluster
    let meter: BenchMeter
    private let index: Int
    let plan: ProducePlan
    private var chance: SeededGenerator
    private let templates: [BatchTemplate]
    private let keys: PartitionKeys
    var lanes: [Lane] = []
    var flights: [Int: Flight] = [:]
    var inFlight: [BrokerID: Int] = [:]
    private var lastToken = 0
    private var firstLane = 0
    private var startedAt: Instant?
    private var stoppedAt: Instant?
    private var isAbandoned = false
    /// The brokers that are left alone after an error. `none` stands for the request for a producer id.
    var pauses: [BrokerID: Instant] = [:]
    private var recordsLeft: Int
    var identity = Identity.none
    var targets: [Target] = []
    static let identityToken = 0

    init(_ plan: ProducePlan, index: Int, templates: [BatchTemplate], keys: PartitionKeys, cluster settings: Cluster.Settings, meter: BenchMeter) {
        (self.meter, self.index, recordsLeft) = (meter, index, plan.recordLimit(ofProducer: index))
        self.plan = plan
        self.templates = templates
        self.keys = keys
        cluster = Cluster(settings)
        chance = SeededGenerator(seed: UInt64(index) + 1)
        cluster.follow(plan.topics)
    }

    package var isReady: Bool {
        guard !lanes.isEmpty else { return false }
        if plan.settings.isIdempotent, case .given = identity { return true }
        return !plan.settings.isIdempotent
    }
    package var isDone: Bool { hasSentAll && (isAbandoned || !cluster.hasUnconfirmedSends) }
    private var hasSentAll: Bool { flights.isEmpty && (recordsLeft == 0 || isAbandoned || stoppedAt != nil && unsentCount == 0) }
    package var scheduledCount: Int { lanes.reduce(unsentCount) { $0 + $1.sent } }
    package var unfinishedCount: Int { flights.values.reduce(unsentCount) { $0 + $1.count } }

    private var unsentCount: Int {
        guard let stoppedAt else { return 0 }
        return min(recordsLeft, lanes.reduce(0) { $0 + max(0, ($1.schedule?.count(dueBy: stoppedAt) ?? 0) - $1.sent) })
    }

    package func start(at now: Instant) {
        startedAt = now
        guard let rate = plan.recordsPerSecond else { return }
        let count = Double(plan.producerCount * lanes.count)
        for lane in lanes.indices {
            // The producers take turns, and start at different partitions, so that they cause no bursts.
            let turn = (lane + index) % lanes.count * plan.producerCount + index
            lanes[lane].schedule = SendSchedule(start: now, recordsPerSecond: rate / count, phase: Double(turn) / count)
        }
    }

    package func abandonUnsent() { isAbandoned = true }

    package func stop(at now: Instant) { stoppedAt = now }

    package func step(_ event: LinkEvent, at now: Instant) -> [LinkEffect] {
        // Where nothing is acknowledged this is all that is ever heard of a refusal.
        if plan.settings.acks == 0, startedAt != nil, case .closed(_, let reason) = event { meter.produced.failed(reason, records: 0) }
        cluster.step(event, at: now)
        return advance(at: now)
    }

    package func receive(_ frame: RawSpan, on link: LinkID, at now: Instant) -> [LinkEffect] {
        if let reply = cluster.receive(frame, on: link, at: now) { answered(reply, frame, at: now) }
        return advance(at: now)
    }

    private func advance(at now: Instant) -> [LinkEffect] {
        for failure in cluster.takeFailures() { failed(failure.token, "\(failure.error)", at: now) }
        if !pauses.isEmpty { pauses = pauses.filter { $0.value > now } }
        if lanes.isEmpty { makeLanes() }
        if !lanes.isEmpty { identify(at: now) }
        if startedAt != nil, isReady, !isAbandoned { pump(at: now) }
        if cluster.hasUnconfirmedSends, hasSentAll { cluster.confirmSends(at: now) }
        var effects = cluster.takeEffects(at: now)
        if let end = pauses.values.min() { effects.append(.wake(at: end)) }
        if let due = nextDue(at: now) { effects.append(.wake(at: due)) }
        return effects
    }

    // MARK: Lanes

    @_optimize(none)
    private func makeLanes() {
        let found = plan.topics.enumerated().flatMap { topic, name in
            cluster.view.partitions(of: name).map {
                Target(place: $0, stream: RecordStream(producer: index, topic: topic, partition: $0.partition))
            }
        }
        let known = plan.topics.allSatisfy { cluster.view.topics[$0]?.partitions.isEmpty == false }
        guard known, found.allSatisfy({ cluster.view[$0.place]?.leader != BrokerID.none }) else { return cluster.refresh() }
        targets = found
        if plan.keys == 0 {
            lanes = [Lane(targets: found.indices, turn: Int.random(in: found.indices, using: &chance))]
            return
        }
        for (index, target) in found.enumerated() {
            let count = cluster.view.topics[target.place.topic]!.partitions.count
            let numbers = keys.numbers(partitionCount: count)[Int(target.place.partition)]
            if !numbers.isEmpty { lanes.append(Lane(targets: index..<index + 1, keys: numbers)) }
        }
    }

    /// How many records of a lane make a batch now; 0: none yet.
    private func ready(_ lane: Int, at now: Instant) -> Int {
        let full = templates[0].recordCount
        guard let schedule = lanes[lane].schedule else {
            return stoppedAt != nil ? 0 : templates[0].fitting(min(recordsLeft, full))
        }
        let waiting = min(schedule.count(dueBy: min(now, stoppedAt ?? meter.scheduleEnd)) - lanes[lane].sent, recordsLeft)
        if waiting >= full { return full }
        let isOld = waiting > 0 && now - schedule.time(of: lanes[lane].sent) >= plan.settings.lingerMs * 1_000_000
        let isLast = waiting > 0 && (waiting == recordsLeft || stoppedAt != nil)
        return isOld || isLast ? templates[0].fitting(waiting) : 0
    }

    /// A lane that is overdue waits for its own broker, and does not hold up the others.
    private func nextDue(at now: Instant) -> Instant? {
        guard plan.recordsPerSecond != nil, stoppedAt == nil, recordsLeft > 0 else { return nil }
        let full = templates[0].recordCount
        return lanes.compactMap { lane in
            lane.schedule.map { min($0.time(of: lane.sent).adding(milliseconds: plan.settings.lingerMs), $0.time(of: lane.sent + full - 1)) }
        }.filter { $0 > now }.min()
    }

    // MARK: Sending

    private func pump(at now: Instant) {
        var idle = 0
        while idle < lanes.count, recordsLeft > 0 {
            firstLane = (firstLane + 1) % lanes.count
            let count = ready(firstLane, at: now)
            if count > 0, let place = freePlace(firstLane) {
                send(firstLane, place.target, to: place.leader, count, at: now)
                idle = 0
            } else {
                idle += 1
            }
        }
    }

    /// The next partition in turn whose broker takes one more request.
    private func freePlace(_ lane: Int) -> (target: Int, leader: BrokerID)? {
        let range = lanes[lane].targets
        for step in 0..<range.count {
            let at = (lanes[lane].turn + step) % range.count
            guard let leader = cluster.view[targets[range.lowerBound + at].place]?.leader, leader != .none else {
                cluster.refresh()
                continue
            }
            guard inFlight[leader, default: 0] < plan.settings.inFlightMax, pauses[leader] == nil else { continue }
            lanes[lane].turn = (at + 1) % range.count
            return (range.lowerBound + at, leader)
        }
        return nil
    }

    private func send(_ lane: Int, _ targetIndex: Int, to leader: BrokerID, _ count: Int, at now: Instant) {
        let (first, schedule, target) = (lanes[lane].sent, lanes[lane].schedule, targets[targetIndex])
        let place = target.place
        var marks = BatchTemplate.Marks(time: wallClock())
        if case .given(let id) = identity {
            (marks.producerID, marks.producerEpoch, marks.sequence) = (id, target.epoch, target.sequence)
            targets[targetIndex].sequence = BatchPatch.advance(marks.sequence, by: Int32(count))
        }
        let batch = templates[lanes[lane].template].batch(count, marks, lane: lane, keys: lanes[lane].keys, using: &chance) { index in
            meter.stamp(target.sent + index, of: target.stream, due: schedule?.time(of: first + index) ?? now)
        }
        targets[targetIndex].sent += count
        lanes[lane].template = (lanes[lane].template + 1) % templates.count
        lanes[lane].sent += count
        recordsLeft -= count
        lastToken += 1
        let flight = Flight(
            broker: leader, target: targetIndex, epoch: target.epoch, firstInStream: target.sent, lane: lane, first: first,
            count: count, batchBytes: batch.count, sentAt: now)
        let call = ProduceCall(
            acks: plan.settings.acks, timeoutMs: 30_000,
            topics: [
                .init(
                    name: place.topic, id: cluster.view.topics[place.topic]?.id ?? .zero,
                    parts: [.init(index: place.partition, records: batch)])
            ])
        meter.produced.requests += 1
        if plan.settings.acks == 0 {
            delivered(flight, baseOffset: -1, at: now)
        } else {
            flights[lastToken] = flight
            inFlight[leader, default: 0] += 1
        }
        cluster.send(call, to: .broker(leader), token: lastToken, at: now)
    }
}
