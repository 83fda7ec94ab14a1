import Messages
import Vocabulary

/// What is asked of which broker.
extension Consumer {
    mutating func ask(_ effects: inout [Effect], view: ClusterView, at now: Instant) {
        var lookups: [BrokerID: [TopicPartition]] = [:]
        var reads: [BrokerID: [TopicPartition]] = [:]
        var isLeaderless = false
        for place in lanes.keys.sorted() {
            let lane = lanes[place]!
            guard !lane.isFinished, !lane.isBusy, (lane.notBefore ?? now) <= now else { continue }
            if let topic = view.topics[place.topic], topic.error != .none, !topic.error.isRetriable {
                giveUp(place, .broker(topic.error, nil), &effects)
                continue
            }
            guard let leader = view[place]?.leader, leader != .none, lane.topicID == nil || lane.topicID == view.topics[place.topic]?.id else {
                if isPatient(with: place, at: now) {
                    isLeaderless = true
                } else {
                    giveUp(place, .broker(.leaderNotAvailable, nil), &effects)
                }
                continue
            }
            if lane.lookups.isEmpty {
                reads[leader, default: []].append(place)
            } else {
                lookups[leader, default: []].append(place)
            }
        }
        for broker in lookups.keys.sorted() { effects.append(listOffsets(lookups[broker]!, broker, view)) }
        if bufferedBytes < settings.prefetchBytesMax {
            let fetching = Set(requests.values.filter(\.isFetch).map(\.broker))
            for broker in reads.keys.sorted() where !fetching.contains(broker) {
                effects.append(fetch(reads[broker]!, broker, view, isLongPoll: now >= shortWaitsUntil))
            }
        }
        if isLeaderless { effects.append(.refreshMetadata) }
    }

    mutating func giveUp(_ place: TopicPartition, _ error: ClientError, _ effects: inout [Effect]) {
        lanes[place]!.isFinished = true
        effects.append(.failed(place, error))
    }

    private mutating func begin(_ places: [TopicPartition], _ broker: BrokerID, isFetch: Bool, isLongPoll: Bool = false) -> Int {
        lastToken += 1
        requests[lastToken] = Request(broker: broker, places: places, isFetch: isFetch, isLongPoll: isLongPoll)
        for place in places {
            lanes[place]!.isBusy = true
            lanes[place]!.notBefore = nil
        }
        return lastToken
    }

    private var isolationLevel: Int8 { settings.readsCommitted ? 1 : 0 }

    @_optimize(none)
    private mutating func listOffsets(_ places: [TopicPartition], _ broker: BrokerID, _ view: ClusterView)
        -> Effect
    {
        let request = ListOffsetsRequest(places, at: ConsumerLane.latest, readsCommitted: settings.readsCommitted) { place, partition in
            partition.currentLeaderEpoch = view[place]?.leaderEpoch.value ?? -1
            switch lanes[place]!.lookups[0] {
            case .stop, .end: partition.timestamp = ConsumerLane.latest
            case .floor: partition.timestamp = ConsumerLane.earliest
            case .start(let timestamp): partition.timestamp = timestamp
            }
        }
        return .listOffsets(request, to: broker, token: begin(places, broker, isFetch: false))
    }

    private mutating func fetch(_ places: [TopicPartition], _ broker: BrokerID, _ view: ClusterView, isLongPoll: Bool) -> Effect {
        let byName = places.contains { (view.topics[$0.topic]?.id ?? .zero) == .zero }
        var wanted: [TopicPartition: FetchSession.Wish] = [:]
        for place in places {
            lanes[place]!.fetchEpoch = view[place]?.leaderEpoch ?? .unknown
            wanted[place] = FetchSession.Wish(
                offset: lanes[place]!.position, leaderEpoch: view[place]?.leaderEpoch ?? .unknown,
                topicID: byName ? .zero : view.topics[place.topic]!.id, maxBytes: settings.partitionBytesMax)
        }
        var session = sessions[broker] ?? FetchSession()
        if !settings.usesSessions { session.reset() }
        var request = FetchRequest(
            maxWaitMs: isLongPoll ? settings.maxWaitMs : min(settings.maxWaitMs, Self.shortWaitMs),
            minBytes: settings.minBytes, maxBytes: settings.fetchBytesMax, isolationLevel: isolationLevel)
        request.add(wanted, in: &session) { lanes[$0]!.epochToValidate }
        if !settings.usesSessions { request.sessionEpoch = -1 }
        sessions[broker] = session
        return .fetch(request, byName: byName, to: broker, token: begin(places, broker, isFetch: true, isLongPoll: isLongPoll))
    }
}
