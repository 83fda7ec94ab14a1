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
            if lanes[part.place]!.epochToValidate >= 0, part.diverging?.endOffset ?? -1 >= 0 || part.error == .offsetOutOfRange {
                // The session holds the epoch.
                sessions[request.broker]?.reopen()
                if part.error == .none, let common = part.diverging { rewind(part.place, to: common) } else { retryWithoutEpoch(part.place) }
            } else if part.error == .none {
                take(part, &effects)
            } else {
                refused(part.place, part.error, &effects, at: now)
            }
        }
    }

    /// The next response tells an unknown epoch from an offset outside the log. A later leader may know the epoch.
    private mutating func retryWithoutEpoch(_ place: TopicPartition) {
        var lane = lanes[place]!
        (lane.lastRead, lane.refusedBy, lane.isAccepted) = ((lane.epochToValidate, lane.fetchEpoch), lane.fetchEpoch, false)
        lanes[place] = lane
    }

    private mutating func rewind(_ place: TopicPartition, to common: FetchedPartition.EpochEnd) {
        var lane = lanes[place]!
        readEpochs[place]?.move(to: lane.position)
        let offset = min(common.endOffset, readEpochs[place]?.firstOffset(after: common.epoch.value) ?? lane.position)
        readEpochs[place]?.move(to: offset)
        let earlier = readEpochs[place]?.latest
        if offset < lane.position { truncations.append((place, offset)) }
        if earlier == nil, offset > 0, offset < common.endOffset { unverified.append((place, offset)) }
        if let earlier, earlier < min(common.epoch.value, lane.epochToValidate) {
            lane.lastRead = (earlier, nil)
        } else {
            lane.lastRead = (lane.fetchEpoch.value, lane.fetchEpoch)
        }
        lane.position = offset
        lanes[place] = lane
    }

    /// A position without an epoch takes its leader's. In a session, the response omits the idle partitions.
    private mutating func acceptPositions(of request: Request, _ parts: [Part]) {
        let refused = request.dropped.union(parts.filter { $0.error != .none || $0.diverging?.endOffset ?? -1 >= 0 }.map(\.place))
        for place in request.places where lanes[place]?.isAccepted == false && !refused.contains(place) {
            var lane = lanes[place]!
            if lane.refusedBy == lane.fetchEpoch { unverified.append((place, lane.position)) }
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
        var epochs = readEpochs[part.place] ?? ReadEpochs(topicID: lane.topicID)
        let (end, next, epoch) = wholeBatches(part.records, from: from, &epochs)
        if end > 0 {
            lane.position = next
            if settings.detectsTruncation { (lane.lastRead, readEpochs[part.place]) = ((epoch, lane.fetchEpoch), epochs) }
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
    private func wholeBatches(_ records: [UInt8], from: Offset, _ epochs: inout ReadEpochs) -> (end: Int, next: Offset, epoch: Int32) {
        let span = records.span.bytes
        var end = 0
        var next = from
        var epoch: Int32 = -1
        while let header = try? BatchHeader(span, at: end), end + header.sizeInBytes <= span.byteCount {
            end += header.sizeInBytes
            epoch = header.partitionLeaderEpoch
            if settings.detectsTruncation, header.nextOffset > next.value { epochs.add(epoch, from: next, to: Offset(header.nextOffset)) }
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
