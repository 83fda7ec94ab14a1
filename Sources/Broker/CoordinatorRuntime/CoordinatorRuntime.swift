import BrokerRuntime
package import Coordinators
import Metadata
package import Partitions
package import Replication
package import Requests
package import Vocabulary
package import Wire

/// Runs one coordinator's state machines on one data loop. Partition `p` of the coordinator's topic belongs to
/// loop `p` modulo the number of loops.
///
/// A machine applies its decisions at once. The runtime appends their records, and holds each response until
/// the records that it depends on are committed. If they cannot be, the machine is dropped and loaded again.
package final class CoordinatorRuntime<Machine: CoordinatorMachine>: LoopService {
    package typealias Shard = CoordinatorShard<Machine>

    /// Each record repeats its key.
    private static var keyBytesMax: Int { 4096 }
    private static var appendRetryMs: Int64 { 1000 }
    /// Limits the records that wait for a hung disk.
    private static var appendTimeoutMs: Int32 { 30_000 }
    private static var stalledCheckMs: Int64 { 500 }
    private static var metricsIntervalMs: Int64 { 10_000 }

    private let kind: CoordinatorKind
    private let loop: LoopEnvironment
    private let writer: PartitionWriter
    private unowned let delegate: any CoordinatorDelegate<Machine>
    private let loadWaits: LoadWaits
    private lazy var shards: ShardTable<Machine> = ShardTable(
        kind, loop: loop, writer: writer, delegate: delegate
    ) {
        [unowned self] in activate($0)
    }
    private lazy var commits: ShardCommits = ShardCommits(writer: writer) { [unowned self] in
        shards.reload($0)
    }
    private var topologyVersion: UInt64?
    /// No machine has a deadline before this.
    private var nextDeadline: Instant?
    private var nextMetrics: Instant?

    package init(
        _ kind: CoordinatorKind, loop: LoopEnvironment, writer: PartitionWriter,
        delegate: any CoordinatorDelegate<Machine>
    ) {
        self.kind = kind
        self.loop = loop
        self.writer = writer
        self.delegate = delegate
        loadWaits = LoadWaits(loop: loop)
    }

    /// Registers with the loop.
    package func start() {
        loop.registry.run(self)
        loop.registry.mailboxes.open(CoordinatorsMoved.self) { _ in self.leadershipChanged() }
    }

    // MARK: - Finding shards

    /// The shard of a group or transactional id, or the error for the client.
    package func shard(for key: String, writes: Bool) -> Result<Shard, ErrorCode> {
        if key.utf8.count > Self.keyBytesMax {
            return .failure(kind == .transaction ? .invalidRequest : .invalidGroupId)
        }
        guard let topic = loop.topic(of: kind),
            let partition = topic.partition(
                CoordinatorKind.partition(of: key, count: Int32(topic.partitions.count))),
            shards.owns(partition)
        else { return .failure(.notCoordinator) }
        if writes, !isWritable(partition, topic) { return .failure(.coordinatorNotAvailable) }
        guard let shard = shards.shard(of: partition) else { return .failure(.coordinatorLoadInProgress) }
        return .success(prepare(shard))
    }

    package func shard(of partition: Partition) -> Shard? {
        shards.owns(partition) ? shards.shard(of: partition).map(prepare) : nil
    }

    /// Calls `body` with the key's shard, after a short wait if it is loading. Otherwise fails the request.
    package func withShard<Request: RequestMessage>(
        for key: String, writes: Bool, _ request: Request, _ reply: Reply<Request.Response>,
        body: @escaping (Shard) -> Void
    ) {
        switch shard(for: key, writes: writes) {
        case .success(let shard): body(shard)
        case .failure(let error):
            let isWaiting =
                error == .coordinatorLoadInProgress
                && awaitLoad(of: key, request, reply) { [unowned self] in
                    withShard(for: key, writes: writes, request, reply, body: body)
                }
            if !isWaiting { reply.fail(error) }
        }
    }

    /// - Returns: also whether that is all of them, as some may be loading.
    package func loadedShards() -> (shards: [Shard], isComplete: Bool) {
        let led = shards.ledPartitions
        let loaded = led.compactMap(shards.shard(of:))
        return (loaded, loaded.count == led.count)
    }

    package func isCurrent(_ shard: Shard) -> Bool { shard.log.isCurrent }

    /// Calls `retry` when the key's shard has loaded, or the request has waited long enough.
    /// - Parameter key: nil to wait for any shard, or for `resumeWaitingRequests`.
    /// - Returns: false if the request may not wait.
    package func awaitLoad<Request: RequestMessage>(
        of key: String?, _ request: Request, _ reply: Reply<Request.Response>, retry: @escaping () -> Void
    ) -> Bool {
        let count = Int32(loop.topic(of: kind)?.partitions.count ?? 0)
        let index = key.map { CoordinatorKind.partition(of: $0, count: count) } ?? LoadWaits.anyShard
        return loadWaits.add(
            for: index, reply.context, requestBytes: request.size(version: reply.version), retry: retry)
    }

    package func resumeWaitingRequests() { loadWaits.resume(LoadWaits.anyShard) }

    var hasWaitingRequests: Bool { !loadWaits.keys.isEmpty }

    /// Gives the machine the current time and metadata.
    @discardableResult
    package func prepare(_ shard: Shard) -> Shard {
        shard.machine.turn(to: loop.turn.now)
        // Reading the machine's image would copy all of it.
        if shard.topologyVersion != loop.topology.version {
            shard.topologyVersion = loop.topology.version
            shard.machine.image = loop.topology.image
        }
        return shard
    }

    private func isWritable(_ partition: Partition, _ topic: Topic?) -> Bool {
        partition.refusalToWrite(inSyncMin: topic?.config.minInSyncReplicas ?? 0) == nil
            && (partition.disk.standing != .full
                || partition.disk.hasRoomForCoordinators(minFreeBytes: loop.broker.config.diskMinFreeBytes))
    }

    // MARK: - Writing and responding

    /// Appends the machine's new records. Must follow every call that may change the machine.
    package func flush(_ shard: Shard) {
        guard isCurrent(shard) else { return }
        let records = shard.machine.takeRecords()
        if !records.isEmpty {
            let (batches, keys) = (records.batches(at: loop.turn.now.timestamp), records.names)
            let append = QueuedAppend(in: shard.epoch, timeoutMs: Self.appendTimeoutMs) {
                shard.log.isCurrent ? batches : []
            } completion: { [unowned self] appended in
                // A batch is rejected if its producer was fenced after the coordinator's check.
                guard appended.failure == nil, batches.allSatisfy({ $0.end != nil }),
                    let end = batches.last?.end
                else {
                    return shards.unload(shard, reloadAfterMs: Self.appendRetryMs)
                }
                shard.noteAppend(upTo: end, keys: keys)
            }
            writer.append(append, to: shard.partition)
            guard isCurrent(shard) else { return }
        }
        delegate.didFlush(shard)
        if let deadline = shard.machine.nextDeadline {
            nextDeadline = min(nextDeadline ?? deadline, deadline)
            loop.wakeServices(by: deadline)
        }
    }

    /// For a machine that has applied something that its log did not take.
    package func reload(_ shard: Shard) { shards.reload(shard.log) }

    /// Sends the response once the state that it shows is committed.
    package func respond<Response>(_ reply: Reply<Response>, _ response: Response, after states: [ShardState])
    {
        commits.respond(reply.untyped, EncodedResponse(response, for: reply.context), after: states)
    }

    /// - Parameter completion: receives the error for the client if the records were not committed.
    package func afterCommit(
        of state: ShardState, timeoutMs: Int32? = nil, completion: @escaping (ErrorCode?) -> Void
    ) {
        commits.afterCommit(of: [state], timeoutMs: timeoutMs, completion: completion)
    }

    // MARK: - Events

    /// A partition's role changes after the topology does, so the control loop reports it separately.
    package func leadershipChanged() {
        topologyVersion = nil
        loop.wakeServices(by: loop.now)
    }

    package var nextWake: Instant? { Instant.earliest(nextDeadline, nextMetrics) }

    package func advance() {
        if topologyVersion != loop.topology.version { followTopology() }
        if let due = nextDeadline, due <= loop.now { fireTimers() }
        if shards.isEmpty ? nextMetrics != nil : nextMetrics ?? loop.now <= loop.now {
            nextMetrics = shards.isEmpty ? nil : loop.now.adding(milliseconds: Self.metricsIntervalMs)
            delegate.publishMetrics(of: shards.loaded.map(\.machine))
        }
    }

    private func followTopology() {
        topologyVersion = loop.topology.version
        shards.followLeadership()
        if !shards.isEmpty { delegate.configure(shards.loaded.map(\.machine)) }
        for index in loadWaits.keys where index != LoadWaits.anyShard && !shards.contains(index) {
            loadWaits.resume(index)
        }
    }

    private func activate(_ shard: Shard) {
        loop.wakeServices(by: loop.now)
        delegate.configure([shard.machine])
        prepare(shard).machine.wake()
        flush(shard)
        loadWaits.resume(shard.index)
        resumeWaitingRequests()
    }

    private func fireTimers() {
        for shard in shards.loaded {
            guard let due = shard.machine.nextDeadline, due <= loop.now else { continue }
            guard shard.log.isStillLed else {
                shards.unload(shard, reloadAfterMs: 0)
                continue
            }
            // Clients are rejected while nothing can be written, so their sessions must not expire meanwhile.
            let wasStalled = shard.isStalled
            shard.isStalled = !isWritable(shard.partition, loop.topology.topic(id: shard.partition.topicID))
            if shard.isStalled { continue }
            prepare(shard)
            if wasStalled { shard.machine.excuseDelay() }
            shard.machine.advance()
            flush(shard)
        }
        let recheck = loop.now.adding(milliseconds: Self.stalledCheckMs)
        nextDeadline = shards.loaded.compactMap { $0.isStalled ? recheck : $0.machine.nextDeadline }.min()
    }
}
