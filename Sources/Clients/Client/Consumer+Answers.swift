import Messages
import Records
import Vocabulary

/// What the answers say.
extension Consumer {
    private mutating func end(_ token: Int) -> Request? {
        guard let request = requests.removeValue(forKey: token) else { return nil }
        for place in request.places where !request.dropped.contains(place) { lanes[place]?.isBusy = false }
        return request
    }

    /// They are sent again without a backoff, and their failures are ignored.
    mutating func cancelRequests(to broker: BrokerID) {
        for (token, request) in requests where request.broker == broker { _ = end(token) }
        sessions[broker]?.reopen()
    }

    @_optimize(none)
    mutating func listed(
        _ token: Int, _ response: ListOffsetsResponse, _ effects: inout [Effect], at now: Instant
    ) {
        guard let request = end(token) else { return }
        for topic in response.topics {
            for answer in topic.partitions {
                let place = TopicPartition(topic: topic.name, partition: answer.partitionIndex)
                guard !request.dropped.contains(place), lanes[place]?.lookups.isEmpty == false else { continue }
                let error = ErrorCode.of(answer.errorCode)
                if error == .none {
                    lanes[place]!.troubledSince = nil
                    lanes[place]!.found(Offset(answer.offset), leaderEpoch: settings.detectsTruncation ? answer.leaderEpoch : -1)
                } else {
                    refused(place, error, &effects, at: now)
                }
            }
        }
    }

    mutating func fetched(
        _ token: Int, _ head: FetchedHead, _ parts: [Part], _ effects: inout [Effect], at now: Instant
    ) {
        guard let request = end(token) else { return }
        if settings.usesSessions, !sessions[request.broker, default: FetchSession()].answered(head) {
            let isSessionError =
                head.error == .fetchSessionIdNotFound || head.error == .invalidFetchSessionEpoch
                || head.error == .fetchSessionTopicIdError
            if !isSessionError {
                for place in request.places { refused(place, head.error, &effects, at: now) }
            }
            return
        }
        if !settings.usesSessions, head.error != .none {
            for place in request.places { refused(place, head.error, &effects, at: now) }
            return
        }
        if settings.detectsTruncation { acceptPositions(of: request, parts) }
        for part in parts where lanes[part.place] != nil && !request.dropped.contains(part.place) {
            if let lane = lanes[part.place], lane.epochToValidate >= 0, part.divergingOffset ?? -1 >= 0 || part.error == .offsetOutOfRange {
                // The leader may also have forgotten an old epoch. The session holds it, and is opened again.
                lanes[part.place]!.lastRead = (lane.fetchEpoch.value, lane.fetchEpoch)
                sessions[request.broker]?.reopen()
                guard let offset = part.divergingOffset, offset >= 0, offset < lane.position else { continue }
                lanes[part.place]!.position = offset
                truncations.append((part.place, offset))
            } else if part.error == .none {
                take(part, &effects)
            } else {
                refused(part.place, part.error, &effects, at: now)
            }
        }
    }

    /// A position without an epoch takes its leader's. In a session, the response omits the idle partitions.
    private mutating func acceptPositions(of request: Request, _ parts: [Part]) {
        let refused = request.dropped.union(parts.filter { $0.error != .none || $0.divergingOffset ?? -1 >= 0 }.map(\.place))
        for place in request.places where lanes[place]?.isAccepted == false && !refused.contains(place) {
            var lane = lanes[place]!
            (lane.isAccepted, lane.lastRead) = (true, lane.lastRead ?? (lane.fetchEpoch.value, lane.fetchEpoch))
            lanes[place] = lane
        }
    }

    private mutating func take(_ part: Part, _ effects: inout [Effect]) {
        var lane = lanes[part.place]!
        guard !lane.isFinished, lane.lookups.isEmpty else { return }
        lane.highWatermark = part.highWatermark
        lane.troubledSince = nil
        let from = lane.position
        let (end, next, epoch) = wholeBatches(part.records, from: from)
        if end > 0 {
            lane.position = next
            if settings.detectsTruncation { lane.lastRead = (epoch, lane.fetchEpoch) }
            let bytes = end == part.records.count ? part.records : Array(part.records[..<end])
            chunks.append(
                FetchedChunk(
                    place: part.place, bytes: bytes, from: from, before: lane.stopBefore,
                    highWatermark: part.highWatermark, aborted: part.aborted))
            bufferedBytes += bytes.count
        }
        lane.finishIfThere()
        lanes[part.place] = lane
        if end == 0, !part.records.isEmpty {
            giveUp(part.place, .malformed("no complete batch in \(part.records.count) bytes"), &effects)
        }
    }

    /// How many bytes are whole batches, and the offset after the last of them.
    private func wholeBatches(_ records: [UInt8], from: Offset) -> (end: Int, next: Offset, epoch: Int32) {
        let span = records.span.bytes
        var end = 0
        var next = from
        var epoch: Int32 = -1
        while let header = try? BatchHeader(span, at: end), end + header.sizeInBytes <= span.byteCount {
            end += header.sizeInBytes
            epoch = header.partitionLeaderEpoch
            next = max(next, Offset(header.nextOffset))
        }
        return (end, next, epoch)
    }

    mutating func failed(_ token: Int, _ error: ClientError, _ effects: inout [Effect], at now: Instant) {
        guard let request = end(token) else { return }
        sessions[request.broker] = nil
        for place in request.places where lanes[place] != nil && !request.dropped.contains(place) {
            if error.isRetriable, isPatient(with: place, at: now) {
                lanes[place]!.notBefore = now.adding(milliseconds: settings.retryBackoffMs)
            } else {
                giveUp(place, error, &effects)
            }
        }
        effects.append(.refreshMetadata)
    }

    /// Whether a partition in trouble may be tried again.
    mutating func isPatient(with place: TopicPartition, at now: Instant) -> Bool {
        let since = lanes[place]!.troubledSince ?? now
        lanes[place]!.troubledSince = since
        return settings.patienceMs.map { now < since.adding(milliseconds: $0) } ?? true
    }

    private mutating func refused(
        _ place: TopicPartition, _ error: ErrorCode, _ effects: inout [Effect], at now: Instant
    ) {
        guard lanes[place]?.isFinished == false else { return }
        if error == .offsetOutOfRange, let start = settings.outOfRange {
            lanes[place]!.lookUp(start)
        } else if error.isRetriable, isPatient(with: place, at: now) {
            lanes[place]!.notBefore = now.adding(milliseconds: settings.retryBackoffMs)
        } else {
            giveUp(place, .broker(error, nil), &effects)
        }
        if error.asksForMetadata { effects.append(.refreshMetadata) }
    }
}
