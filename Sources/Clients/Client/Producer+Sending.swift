import Vocabulary

/// What is sent when.
extension Producer {
    mutating func send(_ effects: inout [Effect], view: ClusterView, at now: Instant) {
        for index in activeLanes where isFlushing || lingerEnd(of: index) <= now { seal(index) }
        guard activeLanes.contains(where: { !lanes[$0].sealed.isEmpty }), isIdentityReady(&effects, at: now) else {
            return
        }
        var leaderless = false
        var byBroker: [(broker: BrokerID, lanes: [Int])] = []
        var (name, topic): (String, ClusterView.Topic?) = ("", nil)
        for step in activeLanes.indices {
            let index = activeLanes[(firstLane + step) % activeLanes.count]
            let lane = lanes[index]
            guard !lane.sealed.isEmpty else { continue }
            if lane.place.topic != name { (name, topic) = (lane.place.topic, view.topics[lane.place.topic]) }
            let number = Int(lane.place.partition)
            let leader = number < topic?.partitions.count ?? 0 ? topic!.partitions[number].leader : .none
            if leader == .none {
                leaderless = true
            } else if let known = byBroker.indices.first(where: { byBroker[$0].broker == leader }) {
                if !byBroker[known].lanes.isEmpty { byBroker[known].lanes.append(index) }
            } else {
                byBroker.append((leader, inFlightOf[leader, default: 0] < settings.inFlightMax ? [index] : []))
            }
        }
        firstLane = (firstLane + 1) % lanes.count
        byBroker.removeAll { $0.lanes.isEmpty }
        if byBroker.count > 1 { byBroker.sort { $0.broker < $1.broker } }
        for (broker, candidates) in byBroker {
            while inFlightOf[broker, default: 0] < settings.inFlightMax,
                let call = nextCall(candidates, to: broker, view: view, at: now, &effects)
            {
                effects.append(call)
            }
        }
        if leaderless { effects.append(.refreshMetadata) }
    }

    /// A batch keeps growing while an earlier one waits, since it could not be sent anyway.
    private func lingerEnd(of index: Int) -> Instant {
        let lane = lanes[index]
        return lane.sealed.isEmpty && lane.openBytes > 0 ? lane.openedAt.adding(milliseconds: settings.lingerMs) : .distantFuture
    }

    /// Without idempotence two batches of a partition in flight could be swapped by a retry: then only one at a time.
    private var laneInFlightMax: Int {
        settings.isIdempotent || settings.acks == 0 || settings.allowsReordering ? settings.inFlightMax : 1
    }

    private mutating func nextCall(
        _ candidates: [Int], to broker: BrokerID, view: ClusterView, at now: Instant,
        _ effects: inout [Effect]
    ) -> Effect? {
        var topics: [ProduceCall.Topic] = []
        var batches: [(lane: Int, serial: Int)] = []
        var bytes = 0
        batches.reserveCapacity(candidates.count)
        for index in candidates {
            if lingerEnd(of: index) <= now { seal(index) }
            guard maySend(index, behind: bytes, at: now) else { continue }
            let place = lanes[index].place
            let batch = takeFirst(index)
            bytes += batch.bytes.count
            batches.append((index, batch.serial))
            let stamp: BatchPatch.Stamp? = if case .given(let id, let epoch) = identity { .init(producerID: id, epoch: epoch, sequence: batch.sequence) } else { nil }
            let part = ProduceCall.Part(index: place.partition, records: batch.bytes, stamp: stamp)
            if let at = topics.firstIndex(where: { $0.name == place.topic }) {
                topics[at].parts.append(part)
            } else {
                let id = view.topics[place.topic]?.id ?? .zero
                topics.append(ProduceCall.Topic(name: place.topic, id: id, parts: [part]))
            }
        }
        guard !batches.isEmpty else { return nil }
        lastToken += 1
        requests[lastToken] = Request(broker: broker, batches: batches)
        inFlightOf[broker, default: 0] += 1
        // From version 12 on, the leader would add the partition to the transaction itself (KIP-890).
        let call = ProduceCall(
            acks: settings.acks, timeoutMs: Int32(clamping: min(Int64(settings.requestTimeoutMs), settings.deliveryTimeoutMs)), topics: topics,
            versionMax: settings.transaction == nil ? 13 : 11, transactionalID: settings.transaction?.id)
        return .produce(call, to: broker, token: lastToken)
    }

    private func maySend(_ index: Int, behind bytes: Int, at now: Instant) -> Bool {
        let lane = lanes[index]
        guard !lane.sealed.isEmpty, (lane.notBefore ?? now) <= now,
            lane.inFlight.count < lane.inFlightMax(laneInFlightMax)
        else { return false }
        if writable?.contains(lane.place) == false { return false }
        if settings.awaitsFirstAcknowledgement, !lane.isKnownToBroker, !lane.inFlight.isEmpty { return false }
        return bytes == 0 || bytes + lane.sealed[0].bytes.count <= settings.requestBytesMax
    }

    /// Moves a lane's first sealed batch into flight; gives it its sequence when it is sent for the first time.
    private mutating func takeFirst(_ index: Int) -> ProducerLane.Batch {
        var batch = lanes[index].sealed.removeFirst()
        // The broker would reject it too. A batch that may have been appended must stay whole, to be recognized as a duplicate.
        while batch.bytes.count >= lanes[index].rejectedBytes, batch.ids.count > 1, !batch.isInDoubt {
            requeueHalves(of: batch, in: index)
            batch = lanes[index].sealed.removeFirst()
        }
        lanes[index].notBefore = nil
        batch.tries += 1
        if case .given = identity, batch.sequence < 0 {
            batch.sequence = lanes[index].nextSequence
            lanes[index].nextSequence = BatchPatch.advance(batch.sequence, by: batch.recordCount)
        }
        lanes[index].inFlight.append(batch)
        return batch
    }

    private mutating func isIdentityReady(_ effects: inout [Effect], at now: Instant) -> Bool {
        guard settings.isIdempotent else { return true }
        if identity == .draining, requests.isEmpty {
            identity = .none
            for index in lanes.indices { renumber(index, &effects) }
        }
        if identity == .none, (identityNotBefore ?? now) <= now {
            identity = .asking
            effects.append(.initProducerID)
        }
        if case .given = identity { return true }
        return false
    }

    /// Under a new producer id the broker cannot tell a second sending from a first: a batch that may have been
    /// appended already is given up rather than risk that its records are there twice.
    private mutating func renumber(_ index: Int, _ effects: inout [Effect]) {
        for batch in lanes[index].sealed where batch.isInDoubt && batch.sequence >= 0 {
            finish(
                index, batch.serial, offset: -1, error: .unreachable("the batch may or may not have been written"),
                &effects)
        }
        identity = .none  // Those were not a reason to drain once more.
        lanes[index].nextSequence = 0
        lanes[index].isKnownToBroker = false
        for at in lanes[index].sealed.indices { lanes[index].sealed[at].sequence = -1 }
    }

    func nextDue(at now: Instant) -> Instant? {
        var due = Instant.distantFuture
        for index in activeLanes {
            due = min(due, lingerEnd(of: index))
            if let createdAt = lanes[index].oldestSealedAt {
                due = min(due, createdAt.adding(milliseconds: settings.deliveryTimeoutMs))
                if let at = lanes[index].notBefore, at > now { due = min(due, at) }
            }
        }
        if identity == .none, let at = identityNotBefore, at > now { due = min(due, at) }
        return due == .distantFuture ? nil : due
    }
}
