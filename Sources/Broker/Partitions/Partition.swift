package import CommitLog
package import Metadata
package import Ports
import Synchronization
package import Vocabulary

/// This broker's replica of one partition: a `ReplicaState` and a `ReplicaLog`, each behind a lock. Any loop may call
/// it, and must wake the loops in a returned `LoopMask`.
///
/// The log's lock is held during file I/O. Readers need only the state's, so a stalled write does not block them.
/// Take the log's lock first, and never hold the locks of two partitions.
package final class Partition: Sendable {
    /// A class, so that the results which may hold one stay small.
    package final class Failure: Error, Sendable, CustomStringConvertible {
        package let code: ErrorCode
        package let message: String
        /// To be reported to the control loop.
        package let diskError: DiskError?

        package var description: String { message }

        package init(code: ErrorCode, message: String, diskError: DiskError? = nil) {
            (self.code, self.message, self.diskError) = (code, message, diskError)
        }

        static func notLeader(_ text: String) -> Failure {
            Failure(code: .notLeaderOrFollower, message: text)
        }
    }

    package let id: TopicPartition
    package let topicID: TopicID
    package let disk: BrokerDisk
    private let files: Mutex<ReplicaLog>
    /// Held by a data loop around `tryFiles`. Loops thus wait for each other's writes, and never for another thread's fsync.
    let loopWriter: Mutex<Void> = Mutex(())
    /// The reader is nil exactly when the replica is offline.
    private let shared: Mutex<(state: ReplicaState, reader: LogReader?)>
    private let isChanged: Atomic<Bool> = Atomic(false)
    private let isUnsettled: Atomic<Bool> = Atomic(false)
    private let fetcherIndex: Atomic<Int8> = Atomic(0)
    private let localRemovals: Mutex<LogRemovals> = Mutex(LogRemovals())
    private let topicTraffic: LazyReference<TrafficCounters> = LazyReference()
    private let shard: LazyReference<ShardStatus> = LazyReference()

    private init(
        _ id: TopicPartition, _ topicID: TopicID, _ disk: BrokerDisk, _ state: ReplicaState,
        _ reader: LogReader?, _ log: sending ReplicaLog
    ) {
        (self.id, self.topicID, self.disk) = (id, topicID, disk)
        files = Mutex(log)
        shared = Mutex((state, reader))
    }

    /// The replica has no leader until `become`.
    package convenience init(
        id: TopicPartition, topicID: TopicID, disk: BrokerDisk, log: sending Log, highWatermark: Offset = 0,
        writeCaching: Bool, inSyncMin: Int = 1
    ) {
        // Recovery has verified the whole log, but the disk may not hold all of it yet.
        let state = ReplicaState(
            highWatermark: min(max(highWatermark, log.startOffset), log.endOffset),
            durable: min(max(log.syncedOffset, log.startOffset), log.endOffset), writeCaching: writeCaching,
            inSyncMin: inSyncMin, isTiered: log.config.isTiered)
        self.init(id, topicID, disk, state, log.reader, ReplicaLog(log, writeCaching: writeCaching))
    }

    /// For a log that stays closed until it is used.
    package convenience init(
        id: TopicPartition, topicID: TopicID, disk: BrokerDisk, closed: ClosedLog, highWatermark: Offset,
        config: TopicConfig
    ) {
        let state = ReplicaState(
            highWatermark: max(highWatermark, closed.summary.startOffset), durable: closed.summary.endOffset,
            writeCaching: config.writeCaching, inSyncMin: config.minInSyncReplicas,
            isTiered: config.log.isTiered)
        let log = ReplicaLog(nil, closed: closed, writeCaching: config.writeCaching)
        self.init(id, topicID, disk, state, closed.makeReader(), log)
        closed.owner = self
    }

    package convenience init(offline id: TopicPartition, topicID: TopicID, disk: BrokerDisk, reason: String) {
        var state = ReplicaState(highWatermark: 0, durable: 0, writeCaching: false, inSyncMin: 1)
        _ = state.takeOffline(reason, .kafkaStorageError)
        self.init(id, topicID, disk, state, nil, ReplicaLog(nil, writeCaching: false))
    }

    /// Those of this replica. The metadata learns of them a moment later.
    package var removals: LogRemovals { localRemovals.withLock { $0 } }

    /// Call it before the log start moves.
    package func add(_ removals: LogRemovals) { localRemovals.withLock { $0 = $0.merging(removals) } }

    // MARK: - Locks

    @inline(__always)
    func withState<Value: Sendable>(_ body: (inout ReplicaState) -> Value) -> Value {
        shared.withLock { body(&$0.state) }
    }

    @inline(__always)
    func withReader<Value: Sendable>(_ body: (inout ReplicaState, LogReader?) -> Value) -> Value {
        shared.withLock { body(&$0.state, $0.reader) }
    }

    /// Waits for the lock, whose holder may be waiting for the disk.
    @inline(__always)
    func withFiles<Value: Sendable, E>(_ body: (inout ReplicaLog) throws(E) -> Value) throws(E) -> Value {
        LoopGuard.willBlock("the lock of \(id)")
        return try files.withLock { files throws(E) in try body(&files) }
    }

    /// Nil while a write is in progress.
    @inline(__always)
    func tryFiles<Value: Sendable, E>(_ body: (inout ReplicaLog) throws(E) -> Value?) throws(E) -> Value? {
        try files.withLockIfAvailable { files throws(E) in try body(&files) } ?? nil
    }

    // MARK: - Roles

    /// Takes the role that the controller has committed.
    /// - Returns: nil, with nothing changed, while a write is in progress.
    package func become(_ assigned: PartitionState, on broker: BrokerID, mayLead: Bool = true) -> LoopMask? {
        let wake = tryFiles { files -> LoopMask? in
            guard let end = files.log?.endOffset ?? files.closed?.summary.endOffset else { return 0 }
            return withReader { state, reader -> LoopMask in
                guard let reader else { return 0 }
                let log = ReplicaState.LogSummary(
                    start: reader.startOffset, end: end, lastEpoch: reader.history.latestEpoch,
                    isCompacted: files.log?.mayBeCompacted ?? false,
                    isBehindBucket: state.tier.isAhead(of: reader, electedIn: assigned))
                return state.assign(assigned, on: broker, log: log, mayLead: mayLead)
            }
        }
        if wake != nil { noteChange() }
        return wake
    }

    /// For a state that `become` could not apply yet. If it names another leader, clients are sent there at once.
    package func resignIfDeposed(by state: PartitionState) -> LoopMask {
        withState { $0.resignIfDeposed(by: state) }
    }

    /// While suspended, the replica rejects requests with NOT_LEADER_OR_FOLLOWER and `isLed` is false.
    package func setSuspended(_ isSuspended: Bool) -> LoopMask { withState { $0.setSuspended(isSuspended) } }

    /// Permanent. A write may still be in progress: see `detachLog`.
    package func takeOffline(_ reason: String, _ code: ErrorCode = .kafkaStorageError) -> (
        wake: LoopMask, wasOnline: Bool
    ) {
        defer { noteChange() }
        let result = shared.withLock { ($0.state.takeOffline(reason, code), $0.reader.take() != nil) }
        _ = detachLog()
        return result
    }

    /// Drops the log of an offline partition, after which its directory may be renamed.
    /// - Returns: false while a write is in progress.
    package func detachLog() -> Bool { tryFiles { $0.detach(from: self) } != nil }

    /// Takes the partition offline after any write in progress.
    /// - Returns: also the log to close, unless the partition was already offline.
    package func shutDown() -> (wake: LoopMask, log: Log?, closed: ClosedLog?) {
        guard offlineReason == nil else { return (0, nil, nil) }
        defer { noteChange() }
        let (taken, wake) = files.withLock { files in
            let wake = shared.withLock {
                $0.reader = nil
                return $0.state.takeOffline("the broker is stopping", .kafkaStorageError)
            }
            return (files.take(), wake)
        }
        return (wake, taken.log, taken.closed)
    }

    /// The log's settings change only if no write is in progress. The commit rules change at once, except that write
    /// caching must not commit records that are only in the tail. Unless `isComplete`, the call must be repeated.
    package func configure(_ config: TopicConfig) -> (wake: LoopMask, isComplete: Bool) {
        defer { noteChange() }
        let isWritten: Bool? = tryFiles { $0.configure(config) }
        let mayCache = isWritten.map { $0 || isDurable } ?? false
        return withState { state in
            state.tier.isConfigured = config.log.isTiered
            let caches = config.writeCaching && (state.writeCaching || mayCache)
            let wake = state.configure(writeCaching: caches, inSyncMin: config.minInSyncReplicas)
            return (wake, isWritten != nil && caches == config.writeCaching)
        }
    }

    // MARK: - Moving to another log directory

    /// What the next `Partition` continues with. Its holder is the log's only user.
    package struct Released: @unchecked Sendable {
        package let log: Log
        fileprivate let state: ReplicaState
        fileprivate let reader: LogReader?
        package let wake: LoopMask

        package var byteCount: Int64? { reader?.byteCount }
    }

    /// Rejects new writes, and still completes the earlier ones.
    /// - Returns: whether those are committed. A follower can fetch them again.
    package func close() -> Bool {
        withReader { state, reader in
            state.blocks.insert(.logMove)
            return !state.isLeader || state.highWatermark >= reader?.endOffset ?? 0
        }
    }

    package func reopen() { withState { $0.blocks.set(.logMove, false) } }

    /// - Returns: nil if the replica is offline or its log is closed, or while a write is in progress.
    package func release(_ reason: String) -> Released? {
        defer { noteChange() }
        return tryFiles { files in
            guard offlineReason == nil, let log = files.log else { return nil }
            files.detach(from: self)
            return shared.withLock {
                Released(
                    log: log, state: $0.state, reader: $0.reader.take(),
                    wake: $0.state.takeOffline(reason, .notLeaderOrFollower, isMoving: true))
            }
        }
    }

    /// - Parameter log: the released log or a copy of it, completely synced.
    package convenience init(
        taking released: Released, log: sending Log, of old: Partition, on disk: BrokerDisk,
        writeCaching: Bool
    ) {
        var state = released.state
        state.resumeAfterMove(logEnd: log.reader.endOffset)
        self.init(old.id, old.topicID, disk, state, log.reader, ReplicaLog(log, writeCaching: writeCaching))
        fetcherLoop = old.fetcherLoop
    }

    /// Another `Partition` has the log now.
    package func hasLeft() { withState { $0.moveEnded() } }

    // MARK: - Status

    /// Records that were appended before a truncation may be gone, whatever the high watermark.
    package typealias Committed = (highWatermark: Offset, truncations: Int)
    package typealias Mark = (end: Offset, truncations: Int)

    package struct Leadership: Equatable, Sendable {
        /// `.none` unless this replica follows a leader.
        package let followed: BrokerID
        package let epoch: LeaderEpoch
        package let isLed: Bool

        package var epochLed: LeaderEpoch? { isLed ? epoch : nil }
    }

    package var key: TopicIDPartition { TopicIDPartition(topic: topicID, partition: id.partition) }
    package var highWatermark: Offset { withState { $0.highWatermark } }
    package var committed: Committed { withState { ($0.highWatermark, $0.truncations) } }
    package var leaderEpoch: LeaderEpoch { withState { $0.leaderEpoch } }
    package var isLed: Bool { withState { $0.isLed } }
    package var epochLed: LeaderEpoch? { withState { $0.isLed ? $0.leaderEpoch : nil } }
    package var isSuspended: Bool { withState { $0.isSuspended } }
    /// Stays true once another `Partition` has taken over.
    package var isClosedForMove: Bool { withState { $0.blocks.contains(.logMove) } }
    /// Nil when offline.
    package var reader: LogReader? { withReader { $1 } }
    /// -1 when offline.
    package var logEnd: Offset { withReader { $1?.endOffset ?? -1 } }
    package var isDurable: Bool { withReader { $0.durable.value >= $1?.endOffset ?? 0 } }
    package func isDurable(upTo end: Offset) -> Bool {
        withReader { $0.durable.value >= min(end, $1?.endOffset ?? 0) }
    }
    package var mark: Mark { withReader { ($1?.endOffset ?? 0, $0.truncations) } }
    package var shardStatus: ShardStatus { shard.load() ?? shard.storeIfNil(ShardStatus()) }

    package var leadership: Leadership {
        withState { Leadership(followed: $0.followed, epoch: $0.leaderEpoch, isLed: $0.isLeader) }
    }

    package var offlineReason: String? {
        withState { if case .offline(let reason, _, _) = $0.role { reason } else { nil } }
    }

    /// The data loop that replicates this partition while it follows a leader. Only that loop changes it.
    package var fetcherLoop: LoopID {
        get { LoopID(Int(fetcherIndex.load(ordering: .sequentiallyConsistent))) }
        set { fetcherIndex.store(Int8(newValue.index), ordering: .sequentiallyConsistent) }
    }

    /// The counters of this partition's topic. `resolve` runs on first use only.
    package func traffic(resolve: () -> TrafficCounters) -> TrafficCounters {
        topicTraffic.load() ?? topicTraffic.storeIfNil(resolve())
    }

    /// Whether the journal may drop the records before the mark. A truncation syncs the files.
    package func isInFiles(upTo mark: Mark) -> Bool {
        withState { $0.isGone || $0.truncations > mark.truncations || $0.durable.inFiles >= mark.end }
    }

    /// Has `loop` woken when the high watermark moves.
    /// - Returns: the current one, or nil if the replica serves no reads.
    package func await(by loop: LoopID) -> Offset? {
        withState {
            guard $0.isLed || $0.error(id, allowsFollower: true) == nil else { return nil }
            $0.awaitCommit(by: loop)
            return $0.highWatermark
        }
    }

    func failure(_ error: LogError) -> Failure {
        switch error {
        case .disk(let cause) where cause.reason == .noSpace:
            Failure(code: .policyViolation, message: "\(id): the log directory is full", diskError: cause)
        case .disk(let cause): Failure(code: .kafkaStorageError, message: "\(id): \(cause)", diskError: cause)
        case .offsetOutOfRange: Failure(code: .offsetOutOfRange, message: "\(id): \(error)")
        default: Failure(code: .kafkaStorageError, message: "\(id): \(error)")
        }
    }

    // MARK: - Change lists

    /// Lists the partition for checkpoints, retention and metrics. Call it after the change, or under its lock.
    package func noteChange() {
        if isChanged.load(ordering: .relaxed) { return }
        if !isChanged.exchange(true, ordering: .acquiringAndReleasing) { disk.changes.add(self) }
    }

    /// Call before looking at the partition.
    package func changesSeen() { isChanged.store(false, ordering: .sequentiallyConsistent) }

    /// The files must be synced before the journal may drop its records.
    func noteUnsettled() {
        if isUnsettled.load(ordering: .relaxed) { return }
        if !isUnsettled.exchange(true, ordering: .acquiringAndReleasing) { disk.unsettled.add(self) }
    }

    /// Call before that sync.
    package func settlingBegins() { isUnsettled.store(false, ordering: .sequentiallyConsistent) }
}
