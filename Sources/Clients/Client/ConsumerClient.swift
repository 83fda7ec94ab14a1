import Messages
package import Vocabulary
import Wire

/// A whole reading client: the `Consumer` and its `Cluster`, as one machine over links.
package struct ConsumerClient: ClientMachine, Sendable {
    package var cluster: Cluster
    package var consumer: Consumer
    private var failures: [(place: TopicPartition, error: ClientError)] = []
    private var leaderCheck: LeaderCheck = LeaderCheck()
    private var wakes: [LinkEffect] = []

    package init(cluster: Cluster.Settings, consumer: Consumer.Settings) {
        var cluster = cluster
        cluster.failsOverEarly = true
        self.cluster = Cluster(cluster)
        self.consumer = Consumer(consumer)
    }

    /// Makes sure the topics' partitions get known.
    package mutating func follow(_ topics: [String]) { cluster.follow(topics) }

    package mutating func assign(_ place: TopicPartition, from start: ReadStart, until stop: ReadStop) {
        cluster.follow([place.topic])
        consumer.assign(place, from: start, until: stop)
    }

    /// Keeps a newly assigned partition from waiting behind a long poll, which only closing its connection can end.
    /// The polls of the next seconds are short, so that frequent seeks do not reconnect each time.
    package mutating func expedite(_ place: TopicPartition, at now: Instant) {
        consumer.shortWaitsUntil = now.adding(milliseconds: 2000)
        guard let leader = cluster.view[place]?.leader,
            consumer.requests.values.contains(where: { $0.broker == leader && $0.isLongPoll }), cluster.isReady(.broker(leader))
        else { return }
        cluster.disconnect(.broker(leader))
        consumer.cancelRequests(to: leader)
    }

    package mutating func unassign(_ place: TopicPartition) {
        consumer.unassign(place)
        leaderCheck.forget(place)
    }

    /// What was read, oldest first. A `woke` event should follow, so that reading goes on.
    package mutating func takeChunks() -> [FetchedChunk] { consumer.takeChunks() }

    package mutating func takeTruncations() -> [(place: TopicPartition, offset: Offset)] { exchange(&consumer.truncations, with: []) }

    package mutating func takeUnverified() -> [(place: TopicPartition, offset: Offset)] { exchange(&consumer.unverified, with: []) }

    /// Partitions that cannot be read any further.
    package mutating func takeFailures() -> [(place: TopicPartition, error: ClientError)] {
        defer { failures = [] }
        return failures
    }

    package mutating func step(_ event: LinkEvent, at now: Instant) -> [LinkEffect] {
        cluster.step(event, at: now)
        advance(.woke, at: now)
        return drain(at: now)
    }

    package mutating func receive(_ frame: RawSpan, on link: LinkID, at now: Instant) -> [LinkEffect] {
        let before = cluster.viewAge
        if let reply = cluster.receive(frame, on: link, at: now) {
            advance(event(of: reply, frame, at: now), at: now)
        } else if cluster.viewAge != before {
            advance(.woke, at: now)
        }
        return drain(at: now)
    }

    private mutating func event(of reply: Cluster.Reply, _ frame: RawSpan, at now: Instant) -> Consumer.Event {
        var at = reply.bodyAt
        do throws(WireError) {
            if reply.apiKey == ListOffsetsRequest.apiKey {
                return .listed(
                    token: reply.token, try ListOffsetsResponse(frame, &at, version: reply.version))
            }
            var parts: [Consumer.Part] = []
            let head = try walkFetchResponse(frame, &at, version: reply.version) { part in
                let name = reply.version >= 13 ? cluster.view.name(of: part.topicID) ?? "" : part.topic
                parts.append(
                    Consumer.Part(
                        place: TopicPartition(topic: name, partition: part.index), error: part.error,
                        highWatermark: part.highWatermark, aborted: part.aborted, records: copy(frame, part.records)))
                parts[parts.count - 1].diverging = part.diverging
            }
            return .fetched(token: reply.token, head, parts.map { checkLeader(of: $0, at: now) })
        } catch {
            return .requestFailed(token: reply.token, .malformed("\(error)"))
        }
    }

    /// OFFSET_OUT_OF_RANGE resets a position, so it is retried until the leader is confirmed.
    private mutating func checkLeader(of part: Consumer.Part, at now: Instant) -> Consumer.Part {
        // A refused epoch resets nothing: the consumer first asks again without it.
        guard let epoch = consumer.lanes[part.place]?.fetchEpoch, consumer.lanes[part.place]!.epochToValidate < 0 else { return part }
        // A log that grows past the position meanwhile has unread records before it.
        let hasGrown = part.error == .none && leaderCheck.awaitsConfirmation(epoch, of: part.place)
        guard part.error == .offsetOutOfRange || hasGrown else {
            if part.error == .none { leaderCheck.forget(part.place) }
            return part
        }
        let isConfirmed = leaderCheck.confirms(epoch, of: part.place, in: &cluster, at: now)
        return Consumer.Part(
            place: part.place, error: isConfirmed ? .offsetOutOfRange : .offsetNotAvailable,
            highWatermark: -1, records: [])
    }

    private mutating func advance(_ event: Consumer.Event, at now: Instant) {
        run(consumer.step(event, view: cluster.view, at: now), at: now)
        for failure in cluster.takeFailures() {
            run(
                consumer.step(
                    .requestFailed(token: failure.token, failure.error), view: cluster.view, at: now),
                at: now)
        }
    }

    private mutating func run(_ effects: [Consumer.Effect], at now: Instant) {
        for effect in effects {
            switch effect {
            case .listOffsets(let request, let broker, let token):
                cluster.send(MessageCall(request, versionMax: 7), to: .broker(broker), token: token, at: now)
            case .fetch(let request, let byName, let broker, let token):
                cluster.send(request.call(versionMax: byName ? 12 : 17), to: .broker(broker), token: token, at: now)
            case .refreshMetadata: cluster.refresh()
            case .failed(let place, let error): failures.append((place, error))
            case .wake(let at): wakes.append(.wake(at: at))
            }
        }
    }

    private mutating func drain(at now: Instant) -> [LinkEffect] {
        defer { wakes = [] }
        return cluster.takeEffects(at: now) + wakes
    }
}
