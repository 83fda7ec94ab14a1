package import Client
package import Vocabulary

/// A consumer, alone or in a group. It retries through outages.
package final class ConsumerSession: ClientSession {
    /// Gets a record with its payload, its partition and the serial for a `Checkpoint`. Returns false to leave it
    /// for the next read.
    package typealias Reader = (FetchedChunk.Record, RawSpan, TopicPartition, Int) -> Bool

    private static let checkMs: Int64 = 1000

    package let reports: SessionReports = SessionReports()
    package let partitions: AssignedPartitions
    package private(set) var isClosing: Bool = false
    package let settings: ConsumerSettings
    private let fetcher: PartitionFetcher
    private let group: GroupParticipant?
    private var client: ConsumerClient
    /// What the application has assigned.
    private var chosen: Set<TopicPartition> = []
    private var viewAge: Int = 0
    private var failures: [SessionError] = []
    private var handshakeFailure: String?
    private var waiter: (() -> Void)?
    private var readAt: Instant
    private var readCount: Int = 0
    private var nextCheck: Instant = .distantPast
    private var outages: (fetcher: OutageWatch, coordinator: OutageWatch) = (
        OutageWatch(.fetcher), OutageWatch(.coordinator)
    )

    package init(cluster: Cluster.Settings, _ settings: ConsumerSettings, at now: Instant) {
        let (partitions, reports) = (AssignedPartitions(settings, reports), reports)
        (self.settings, self.partitions, readAt) = (settings, partitions, now)
        fetcher = PartitionFetcher(settings, partitions, reports)
        group = settings.group.map { GroupParticipant($0, topics: settings.topics, partitions, reports) }
        client = ConsumerClient(cluster: cluster, consumer: settings.fetch)
        client.follow(settings.topics)
    }

    package var cluster: Cluster { client.cluster }
    package var topics: [String] { settings.topics + Set(chosen.map(\.topic)).sorted() }
    package var isClosed: Bool { isClosing && group?.isClosed != false }
    /// With `ends`, everything has been read or has failed.
    package var isFinished: Bool {
        partitions.isDrained && client.consumer.isFinished && !fetcher.hasFailures
    }
    package var groupProblem: (error: ClientError, since: Instant)? { group?.problem }
    package var unresolvedSeek: TopicPartition? {
        partitions.unresolvedSeek(expecting: chosen)
            ?? partitions.seeksAwaitingLookup.first { cluster.view[$0] != nil }
    }
    package var isMember: Bool { group?.leaseEnd != nil }
    package var hasFailures: Bool { !failures.isEmpty }
    package var hasWaiter: Bool { waiter != nil }

    package func unavailablePartitions(forMs ms: Int64, at now: Instant) -> [TopicPartition] {
        client.consumer.troubled(forMs: ms, at: now)
    }

    // MARK: - Reading

    /// For a session without topics.
    package func assign(_ places: Set<TopicPartition>) {
        chosen = places
        client.follow(topics)
        adoptView()
    }

    /// Returns fetched records of one partition. They count as unprocessed until `AssignedPartitions.confirm`.
    @_optimize(speed)
    package func read(atMost count: Int, at now: Instant, _ body: Reader) throws(SessionError) -> Int {
        readAt = now
        // The process may have been paused since the last step.
        if let end = group?.leaseEnd, end <= now, !Canary.keepsExpiredMembership.isChosen { return 0 }
        let count = try partitions.read(atMost: count, body)
        readCount += count
        return count
    }

    /// A failure that lasts is reported again every second.
    package func takeFailures() -> [SessionError] { exchange(&failures, with: []) }

    /// Calls `waiter` once a read has something to return. The application counts as reading meanwhile.
    package func wait(then waiter: @escaping () -> Void) { self.waiter = waiter }

    /// - Parameter now: nil if the application has not been reading.
    package func endWait(at now: Instant?) {
        readAt = now ?? readAt
        waiter.take()?()
    }

    /// Commits the processed records, and leaves the group.
    package func close(by deadline: Instant) {
        isClosing = true
        group?.close(by: deadline, &client.cluster)
    }

    // MARK: - Committing

    /// - Parameter checkpoints: nil for all returned records and all seeks.
    /// - Parameter includesHeld: false then leaves out the records that are not confirmed.
    package func commit(
        _ checkpoints: Checkpoints?, includesHeld: Bool = true, at now: Instant,
        then finish: @escaping Completion<Void>
    ) {
        guard let group else { return finish(.failure(.invalid("a consumer without a group cannot commit"))) }
        if isClosing { return finish(.failure(.closed)) }
        let deadline = now.adding(milliseconds: cluster.settings.requestTimeoutMs)
        if let checkpoints { return group.commit(checkpoints, by: deadline, then: finish) }
        let all = partitions.prepareCommit(includesHeld: includesHeld)
        let omitted = partitions.omittedSeeks(from: all, includesHeld: includesHeld)
        group.commit(all, by: deadline) { [partitions] result in
            if case .failure(SessionError.unknownTopic) = result { partitions.dropRevoked(refused: all) }
            guard case .success = result else { return finish(result) }
            let omission = partitions.takeError(forSeeks: omitted)
            guard let error = partitions.takeLoss() ? .moved : omission else { return finish(result) }
            finish(.failure(error))
        }
    }

    /// All returned records, for a transaction to commit.
    package func offsetsForTransaction() throws(SessionError) -> ConsumedOffsets {
        if isClosing { throw .closed }
        let checkpoints = partitions.prepareCommit()
        let omission = partitions.takeError(forSeeks: partitions.omittedSeeks(from: checkpoints))
        if let error = partitions.hasDroppedUncommitted ? .moved : omission { throw error }
        let unfenced = group?.identity == nil ? Array(checkpoints.keys) : []
        return ConsumedOffsets(
            group: settings.group?.name ?? "", member: group?.identity ?? ("", -1),
            topicIDs: partitions.topicIDs, checkpoints: checkpoints,
            expected: unfenced.reduce(into: [:]) { $0[$1] = partitions.committed(in: $1) ?? -1 })
    }

    /// A transaction that has failed may have committed nevertheless, so the group's offsets then decide. They also do
    /// for a partition that was lost and assigned again meanwhile.
    package func didEndTransaction(_ offsets: ConsumedOffsets?, isCommitted: Bool) {
        let checkpoints = offsets?.checkpoints ?? [:]
        let valid = partitions.valid(checkpoints)
        if isCommitted { partitions.didCommit(valid) } else { client.cluster.refresh() }
        let doubtful = checkpoints.keys.filter { !isCommitted || valid[$0] == nil }
        partitions.rewind(doubtful, includesUncommitted: !isCommitted)
        _ = partitions.takeLoss()
    }

    // MARK: - Events

    package func didFailHandshake(_ reason: String) { handshakeFailure = reason }

    package func step(_ event: LinkEvent, at now: Instant) -> [LinkEffect] {
        client.step(event, at: now) + advance(at: now)
    }

    package func receive(_ frame: RawSpan, on link: LinkID, at now: Instant) -> [LinkEffect] {
        client.receive(frame, on: link, at: now) + advance(at: now)
    }

    private func advance(at now: Instant) -> [LinkEffect] {
        if exchange(&viewAge, with: client.cluster.viewAge) != viewAge { adoptView() }
        if now >= nextCheck { check(at: now) }
        if waiter != nil { readAt = now }
        let progress = group?.advance(&client.cluster, readAt: readAt, at: now)
        if group == nil, !partitions.holdsRevoked { partitions.dropRevoked() }
        report((progress?.failures ?? []) + fetcher.synchronize(&client, at: now))
        reports.count(.recordsReceived, exchange(&readCount, with: 0))
        if partitions.isReadable || !failures.isEmpty || isClosing { waiter.take()?() }
        _ = partitions.takeNeedForStep()
        return client.step(.woke, at: now) + [.wake(at: min(nextCheck, progress?.due ?? nextCheck))]
    }

    private func adoptView() {
        let view = client.cluster.view
        fetcher.adopt(view, topics: topics)
        if settings.topics.isEmpty {
            return partitions.assign(chosen.filter { partitions.topicIDs[$0.topic] != nil })
        }
        if let group { return group.adoptAssignment() }
        let current = topics.filter { view.topics[$0]?.id == partitions.topicIDs[$0] }
        partitions.assign(Set(partitions.places + current.flatMap(view.partitions(of:))))
    }

    private func check(at now: Instant) {
        nextCheck = now.adding(milliseconds: Self.checkMs)
        fetcher.retryFailed()
        if let refusal = cluster.refusal(handshake: handshakeFailure.take()) { report([.cluster(refusal)]) }
        var problem = cluster.outage
        for name in topics {
            guard let code = cluster.view.topics[name]?.error, code != .none else { continue }
            if code.isRetriable {
                problem = problem ?? "topic \(name): \(code.name)"
            } else {
                report([.topic(name, .broker(code, nil))])
            }
        }
        reports.warn(
            outages.fetcher.update(
                problem ?? unavailablePartitions(forMs: 0, at: now).first.map { "\($0) is unavailable" },
                at: now))
        reports.warn(outages.coordinator.update(groupProblem?.error.description, at: now))
    }

    private func report(_ errors: [SessionError]) {
        for error in errors where !failures.contains(error) { failures.append(error) }
    }
}
