import Client
import Messages
import Vocabulary
import Wire

/// What becomes of the batches sent.
extension ProduceLoad {
    func answered(_ reply: Cluster.Reply, _ frame: RawSpan, at now: Instant) {
        var at = reply.bodyAt
        do throws(WireError) {
            if reply.token == Self.identityToken {
                let response = try InitProducerIdResponse(frame, &at, version: reply.version)
                if response.errorCode == 0 {
                    identity = .given(id: response.producerId)
                    for index in targets.indices { (targets[index].epoch, targets[index].sequence) = (response.producerEpoch, 0) }
                } else if ErrorCode.of(response.errorCode) == .coordinatorLoadInProgress {
                    // A broker responds so until it has a block of producer ids.
                    (identity, pauses[BrokerID.none]) = (.none, now.adding(milliseconds: 100))
                } else {
                    failed(reply.token, ErrorCode.of(response.errorCode).name, at: now)
                }
                return
            }
            let response = try ProduceResponse(frame, &at, version: reply.version)
            if response.throttleTimeMs > 0 { meter.throttledCount += 1 }
            let part = response.responses.first?.partitionResponses.first
            let code = ErrorCode.of(part?.errorCode ?? -1)
            if code == .none, let flight = land(reply.token) {
                delivered(flight, baseOffset: Int(part?.baseOffset ?? -1), at: now)
            } else {
                if code.asksForMetadata { cluster.refresh() }
                failed(reply.token, code.name, at: now)
            }
        } catch {
            failed(reply.token, "malformed response", at: now)
        }
    }

    private func land(_ token: Int) -> Flight? {
        guard let flight = flights.removeValue(forKey: token) else { return nil }
        inFlight[flight.broker, default: 1] -= 1
        return flight
    }

    func delivered(_ flight: Flight, baseOffset: Int, at now: Instant) {
        meter.didAcknowledge(flight.count, bytes: flight.count * plan.bytesPerRecord)
        meter.produced.batchBytes += flight.batchBytes
        if plan.stampsTimes {
            meter.acknowledged.add(
                flight.firstInStream..<flight.firstInStream + flight.count, of: targets[flight.target].stream,
                lastOffset: baseOffset < 0 ? .max : baseOffset &+ flight.count &- 1)
        }
        // Records of a batch were due one after the other; 32 steps are fine enough.
        let schedule = lanes[flight.lane].schedule
        let step = schedule == nil ? flight.count : max(1, flight.count / 32)
        for index in stride(from: 0, to: flight.count, by: step) {
            let due = schedule?.time(of: flight.first + index) ?? flight.sentAt
            meter.timeAcknowledgement(due: due, sent: flight.sentAt, count: min(step, flight.count - index), at: now)
        }
    }

    func failed(_ token: Int, _ error: String, at now: Instant) {
        if token == Self.identityToken {
            (identity, pauses[BrokerID.none]) = (.none, now.adding(milliseconds: 100))
            return meter.didFail(0, error)
        }
        guard let flight = land(token) else { return }
        pauses[flight.broker] = now.adding(milliseconds: 100)
        cluster.refresh()
        meter.didFail(flight.count, error)
        // The sequence has a gap now. A new epoch restarts it in this partition alone (KIP-360).
        guard case .given = identity, flight.epoch == targets[flight.target].epoch else { return }
        guard flight.epoch < .max - 1 else { return identity = .none }
        (targets[flight.target].epoch, targets[flight.target].sequence) = (flight.epoch + 1, 0)
    }

    func identify(at now: Instant) {
        guard plan.settings.isIdempotent, case .none = identity, pauses[BrokerID.none] == nil else { return }
        identity = .asking
        var request = InitProducerIdRequest()
        request.transactionalId = nil
        request.transactionTimeoutMs = .max
        cluster.send(MessageCall(request, versionMax: 4), to: .any, token: Self.identityToken, at: now)
    }
}
