package import Client
import Messages
import Records
package import Vocabulary
import Wire

/// What every consumer of a run does.
package struct ConsumePlan {
    package var fetchBytes: Int32 = 8 << 20
    package var partitionBytes: Int32 = 1 << 20
    package var minBytes: Int32 = 1
    package var maxWaitMs: Int32 = 500
    package var verifies = false
    /// At a partition's end its reading begins anew.
    package var rewinds = false
    /// Reads the records of the run's own producers, and measures their latency.
    package var startsAtEnd = false

    package init() {}
}

/// One consumer of a bench: one Fetch in flight to each broker; batches are counted where they lie and not copied.
package final class ConsumeLoad: Load {
    private struct Lane {
        var start: Offset = -1; var end: Offset = -1; var position: Offset = -1; var isDone = false
    }
    private struct Flight { let broker: BrokerID; let timestamp: Int64?; let sentAt: Instant }

    package private(set) var cluster: Cluster
    private let meter: BenchMeter
    private let plan: ConsumePlan
    private let places: [TopicPartition]
    private var lanes: [TopicPartition: Lane] = [:]
    private var sessions: [BrokerID: FetchSession] = [:]
    private var flights: [Int: Flight] = [:]
    private var lastToken = 0
    private var hasAsked = false
    private var isStarted = false
    private var isStopped = false
    /// The brokers that are left alone after an error.
    private var pauses: [BrokerID: Instant] = [:]

    @_optimize(none)
    package init(_ plan: ConsumePlan, places: [TopicPartition], cluster settings: Cluster.Settings, meter: BenchMeter) {
        self.plan = plan
        self.places = places
        cluster = Cluster(settings)
        for place in places { lanes[place] = Lane() }
        cluster.follow(Set(places.map(\.topic)).sorted())
        self.meter = meter
    }

    package var isReady: Bool { lanes.values.allSatisfy { $0.start.value >= 0 && $0.end.value >= 0 } }
    package var isDone: Bool { isStopped ? plan.startsAtEnd || flights.isEmpty : meter.readsLeft <= 0 || lanes.values.allSatisfy(\.isDone) }

    package func start(at now: Instant) { isStarted = true }
    package func stop(at now: Instant) { isStopped = true }

    package func step(_ event: LinkEvent, at now: Instant) -> [LinkEffect] {
        cluster.step(event, at: now)
        return advance(at: now)
    }

    package func receive(_ frame: RawSpan, on link: LinkID, at now: Instant) -> [LinkEffect] {
        if let reply = cluster.receive(frame, on: link, at: now) {
            if let flight = flights.removeValue(forKey: reply.token) {
                answered(reply, flight, frame, at: now)
            }
        }
        return advance(at: now)
    }

    private func advance(at now: Instant) -> [LinkEffect] {
        for failure in cluster.takeFailures() {
            guard let flight = flights.removeValue(forKey: failure.token) else { continue }
            failed("\(failure.error)", flight, at: now)
        }
        if !pauses.isEmpty { pauses = pauses.filter { $0.value > now } }
        if !isReady { lookUp(at: now) } else if isStarted, !isStopped, meter.readsLeft > 0 { fetch(at: now) }
        var effects = cluster.takeEffects(at: now)
        if let end = pauses.values.min() { effects.append(.wake(at: end)) }
        return effects
    }

    private func failed(_ error: String, _ flight: Flight, at now: Instant) {
        meter.consumed.failed(error, records: 0)
        sessions[flight.broker] = nil
        pauses[flight.broker] = now.adding(milliseconds: 100)
        if flight.timestamp != nil { hasAsked = false }
        cluster.refresh()
    }

    private func leaders() -> [BrokerID: [TopicPartition]] {
        var byLeader: [BrokerID: [TopicPartition]] = [:]
        for place in places {
            byLeader[cluster.view[place]?.leader ?? BrokerID.none, default: []].append(place)
        }
        if byLeader[BrokerID.none] != nil { cluster.refresh() }
        return byLeader
    }

    // MARK: Beginning and end

    @_optimize(none)
    private func lookUp(at now: Instant) {
        guard !hasAsked, pauses.isEmpty, case let leaders = leaders(), leaders[BrokerID.none] == nil else { return }
        hasAsked = true
        for leader in leaders.keys.sorted() {
            for timestamp in [Int64(-2), -1] {
                let request = ListOffsetsRequest(leaders[leader]!, at: timestamp)
                lastToken += 1
                flights[lastToken] = Flight(broker: leader, timestamp: timestamp, sentAt: now)
                cluster.send(
                    MessageCall(request, versionMax: 7), to: .broker(leader), token: lastToken, at: now)
            }
        }
    }

    @_optimize(none)
    private func found(_ response: ListOffsetsResponse, _ flight: Flight, at now: Instant) {
        for topic in response.topics {
            for part in topic.partitions {
                let place = TopicPartition(topic: topic.name, partition: part.partitionIndex)
                guard part.errorCode == 0 else {
                    failed(ErrorCode.of(part.errorCode).name, flight, at: now)
                    continue
                }
                if var lane = lanes[place], lane.position.value >= 0 {
                    guard flight.timestamp == -2, lane.start.value < 0 else { continue }
                    lane.start = Offset(part.offset)
                    if lane.position >= lane.start { failed(ErrorCode.offsetOutOfRange.name, flight, at: now) }
                    lane.position = max(lane.position, lane.start)
                    lane.isDone = !plan.startsAtEnd && lane.start >= lane.end
                    lanes[place] = lane
                    continue
                }
                if flight.timestamp == -2 {
                    lanes[place]?.start = Offset(part.offset)
                } else {
                    lanes[place]?.end = Offset(part.offset)
                }
                guard let lane = lanes[place], lane.start.value >= 0, lane.end.value >= 0 else { continue }
                lanes[place]!.position = plan.startsAtEnd ? lane.end : lane.start
                lanes[place]!.isDone = !plan.startsAtEnd && lane.start == lane.end
            }
        }
    }

    // MARK: Fetching

    private func fetch(at now: Instant) {
        let leaders = leaders()
        let busy = Set(flights.values.map(\.broker))
        for leader in leaders.keys.sorted() where leader != .none && !busy.contains(leader) && pauses[leader] == nil {
            let wanted = leaders[leader]!.filter { !lanes[$0]!.isDone }
            if !wanted.isEmpty { fetch(wanted, leader, at: now) }
        }
    }

    private func fetch(_ wanted: [TopicPartition], _ leader: BrokerID, at now: Instant) {
        var wishes: [TopicPartition: FetchSession.Wish] = [:]
        for place in wanted {
            wishes[place] = FetchSession.Wish(
                offset: lanes[place]!.position, leaderEpoch: .unknown,
                topicID: cluster.view.topics[place.topic]?.id ?? .zero, maxBytes: plan.partitionBytes)
        }
        var session = sessions[leader] ?? FetchSession()
        var request = FetchRequest()
        request.maxWaitMs = plan.maxWaitMs
        request.minBytes = plan.minBytes
        request.maxBytes = plan.fetchBytes
        request.add(wishes, in: &session)
        sessions[leader] = session
        lastToken += 1
        flights[lastToken] = Flight(broker: leader, timestamp: nil, sentAt: now)
        meter.consumed.requests += 1
        let byName = wishes.values.contains { $0.topicID == .zero }
        cluster.send(
            MessageCall(request, versionMax: byName ? 12 : 17), to: .broker(leader), token: lastToken, at: now
        )
    }

    private func answered(_ reply: Cluster.Reply, _ flight: Flight, _ frame: RawSpan, at now: Instant) {
        var at = reply.bodyAt
        do throws(WireError) {
            if flight.timestamp != nil {
                found(try ListOffsetsResponse(frame, &at, version: reply.version), flight, at: now)
                return
            }
            // An error in one partition leaves the session valid.
            var session = sessions[flight.broker] ?? FetchSession()
            let head = try walkFetchResponse(frame, &at, version: reply.version) { part in
                take(part, frame, named: reply.version < 13, flight, at: now)
            }
            let isGood = session.answered(head)
            sessions[flight.broker] = session
            if !isGood, head.error != .fetchSessionIdNotFound { failed(head.error.name, flight, at: now) }
            if !plan.startsAtEnd, flight.sentAt >= meter.measuredFrom { meter.consumed.took(now - flight.sentAt) }
        } catch {
            failed("malformed response", flight, at: now)
        }
    }

    private func take(
        _ part: FetchedPartition, _ frame: RawSpan, named: Bool, _ flight: Flight, at now: Instant
    ) {
        let name = named ? part.topic : cluster.view.name(of: part.topicID) ?? ""
        let place = TopicPartition(topic: name, partition: part.index)
        guard var lane = lanes[place], !lane.isDone else { return }
        if part.error == .offsetOutOfRange {
            // Retention may have moved the start, so it is looked up again.
            (lanes[place]!.start, hasAsked) = (-1, false)
            return
        }
        guard part.error == .none else { return failed(part.error.name, flight, at: now) }
        var at = part.records.lowerBound
        while meter.readsLeft > 0, at < part.records.upperBound, let header = try? BatchHeader(frame, at: at),
            at + header.sizeInBytes <= part.records.upperBound
        {
            let batch = frame.extracting(at..<at + header.sizeInBytes)
            at += header.sizeInBytes
            if plan.verifies, !batchChecksumHolds(batch, header: header) {
                meter.consumed.failed("bad checksum", records: Int(header.recordCount))
            }
            if !header.isControl { count(batch, header, at: now) }
            lane.position = max(lane.position, Offset(header.nextOffset))
        }
        if !plan.startsAtEnd, lane.position >= lane.end {
            if plan.rewinds { lane.position = lane.start } else { lane.isDone = true }
        }
        lanes[place] = lane
    }

    /// Bytes of a compressed batch are counted as they came: nobody asked to see what is inside.
    private func count(_ batch: RawSpan, _ header: BatchHeader, at now: Instant) {
        meter.consumed.batchBytes += header.sizeInBytes
        var count = Int(header.recordCount)
        if !plan.startsAtEnd {
            meter.consumed.records += count
            meter.readsLeft -= count
        } else if header.codec == .none {
            count = readStamps(batch.extracting(BatchHeader.byteCount..<batch.byteCount), header, at: now)
        } else {
            let payload = (try? decompressedPayload(of: batch, header: header, limit: 1 << 28)) ?? []
            count = readStamps(payload.span.bytes, header, at: now)
        }
        meter.consumed.bytes += (header.sizeInBytes - BatchHeader.byteCount) * count / max(1, Int(header.recordCount))
    }

    /// - Returns: the number of new records of this run.
    private func readStamps(_ payload: RawSpan, _ header: BatchHeader, at now: Instant) -> Int {
        var (at, count) = (0, 0)
        for _ in 0..<header.recordCount {
            guard let record = try? readRecord(payload, &at) else {
                meter.consumed.failed("unreadable record", records: 0)
                break
            }
            let offset = header.baseOffset &+ Int64(record.offsetDelta)
            if meter.didRead(record, in: payload, offset: offset, subscription: 0, at: now) { count += 1 }
        }
        return count
    }
}
