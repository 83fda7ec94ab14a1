import CommitLog
import Journal
package import Loops
import Messages
import Metadata
import Partitions
import Ports
import Serving
package import Vocabulary
import Wire

/// The control loop of a broker: what makes it run what the cluster's metadata says, the requests of its administrators, and
/// the upkeep of the logs. The metadata itself are the quorum's: commands go there, and what came of them comes back.
///
/// Confined to the host's control thread. Like a data loop it never asks a clock and never waits for a log's sync;
/// unlike one it may take milliseconds at a time, so that data loops never have to: long work is cut into
/// slices, one a call.
package final class ControlLoop {
    package let broker: Broker

    // What the aspects use; each one's file says how.
    var now: Moment
    /// What the cluster has agreed on, as far as this broker has heard.
    var image = ClusterImage()
    /// Behind the last record of it.
    var imageOffset: Offset = 0
    /// Set when the quorum's log can be used no more here.
    var quorumFailure: String?
    /// How the broker comes up; nil once it is.
    var startup: Startup?
    /// It has said that clients may come.
    var isUp = false
    var directories: LogDirectories
    var brokerEpoch: Int64 = -1
    var held = HeldReplies()
    var running = [TopicID: RunningTopic]()
    var reconciling = ReconcileQueue()
    var topicConfigs: TopicConfigs
    /// Partitions that a full disk kept from coming up: by index, where the recovery of their log begins; nil when it is still to be made.
    var awaitingSpace = [TopicID: [Int32: RecoveryStart?]]()
    /// A log could not be opened for lack of file descriptors; `awaitingSpace` is retried at the next tick.
    var awaitsDescriptors = false
    var descriptorWarning = RepeatedLine()
    var orders = DirectoryOrders()
    var removals = DirectoryRemovals()
    var upkeep: Upkeep
    /// What the start found to lack records, until the controller has heard of it.
    var unsound: [UnsoundReplica] = []
    /// Replicas whose logs a start found damaged: copied anew once another broker leads.
    var damaged: Set<TopicIDPartition> = []
    /// Replicas whose log directory was missing at the start.
    var withoutDirectory: Set<TopicIDPartition> = []
    var logReporter: LogReporter
    var epochRefresh = StorageEpochRefresh()
    var isConfirmingStorage = false
    /// The `metadata.version` at which the log directories were confirmed since the start.
    var storageConfirmedAt: MetadataVersion?
    var busyPartitions = BusyPartitions()
    private var syncQueue = PartitionSyncQueue()
    var moves = LogMoves()
    var scrubbing = Scrubbing()
    var cleaner = CleanerSchedule()
    var deletions = DeletionWaits()
    /// Journals that wait for syncs before they let go of what they have.
    var settlings: [JournalSettling] = []
    var producerIDs = ProducerIDBlock()
    /// A report of full and slow directories is on its way to the controller.
    var isTellingStrain = false
    var nextPaceCheck = Instant(nanoseconds: 0)
    /// Brokers that requests cannot be passed on to, though clients need it.
    var unreachable: [BrokerID] = []
    var isStopped = false
    /// Copies whose leader has changed, for the data loops that make them.
    var followings = [LoopID: [Partition]]()
    /// This broker leads other partitions than before by which groups and transactions are coordinated.
    var haveCoordinatorsMoved = false
    /// As of that offset of the metadata.
    var health: (offset: Offset, health: ClusterHealth) = (-1, ClusterHealth())
    var partitionChanges = PartitionChanges()
    /// What leaders here say of who is in sync, for the controller.
    var isrProposals: [PartitionProposal] = []

    private var outbound: [LoopEffect] = []

    @_optimize(none)
    init(broker: Broker, directories: LogDirectories, startup: Startup, now: Moment) {
        self.broker = broker
        self.directories = directories
        self.startup = startup
        logReporter = LogReporter(broker: broker.config.nodeID)
        self.now = now
        topicConfigs = TopicConfigs(
            EffectiveConfigs(image: image, broker: broker.config.nodeID, staticProperties: broker.config.properties))
        upkeep = Upkeep(directories: directories.count, topicConfigs, now: now)
    }

    // MARK: - What the host calls

    package func deliver(_ message: ControlMessage, now: Moment) {
        self.now = now
        if isStopped { return }
        switch message {
        case .synced(let outcomes):
            for outcome in outcomes { synced(outcome) }
            checkSettlings()
        case .request(let request): handle(request)
        case .diskFailed(let disk, let error): failed(disk, error)
        case .producerIDsWanted(let loop): allocateProducerIDs(for: loop)
        case .topicWanted(let name): makeCoordinatorsTopic(name) {}
        case .journalFills(let disk): settle(disk)
        case .stopsSoon: handOver()
        case .isrProposed(let proposal): isrProposals.append(proposal)
        case .segmentUnreadable(let disk, let file): scrubbing.unreadable.add(file, on: disk)
        case .suspected(let partition, let offset): scrubbing.suspect(partition, offset)
        case .truncationRefused(let partition, let epoch): logReporter.noteRefusal(of: partition.key, epoch: epoch, in: image)
        case .quorum(let news): heard(news)
        case .worked(let work as StorageConfirmation): storageConfirmed(work)
        case .worked(let work as PartitionSyncWork): syncWorkEnded(work)
        case .worked(let load as CoordinatorLoad): if let partition = load.corruptReplica { replaceCorruptLeader(partition) }
        case .worked(let work): ended(work)
        }
    }

    /// Fires what is due, and does the next slice of what is long.
    /// - Returns: when to call again at the latest; at once while there is work left.
    package func advance(to now: Moment) -> Instant? {
        self.now = now
        if isStopped { return nil }
        expireReplies()
        guard startup == nil else { return held.nextDeadline }
        if !busyPartitions.isEmpty { retryBusyPartitions() }
        reconcile()
        upkeepIfDue()
        proposeISRs()
        reportLogs()
        refreshStorageEpoch()
        advanceMoves()
        answerDeletions()
        for work in syncQueue.takeReady(at: now.instant) { begin(work) }
        if !reconciling.isEmpty { return now.instant }
        let busyDue = busyPartitions.isEmpty ? syncQueue.retryAt : now.instant.adding(milliseconds: BusyPartitions.retryMs)
        return [upkeep.nextTick, held.nextDeadline, moves.resumesAt, deletions.nextLook(now.instant), busyDue, logReporter.nextWake].compactMap { $0 }.min()
    }

    package func takeOutbound() -> [LoopEffect] {
        tellFollowings()
        if outbound.isEmpty { return [] }
        defer { outbound.removeAll(keepingCapacity: true) }
        return outbound
    }

    // MARK: - What the aspects call

    @inline(never)
    func emit(_ effect: LoopEffect) { outbound.append(effect) }

    @inline(never)
    func log(_ level: LogLine.Level, _ message: String, _ fields: [(key: String, value: String)] = []) {
        outbound.append(.log(LogLine(level, message, fields)))
    }

    @inline(never) @_semantics("optimize.sil.specialize.generic.never")
    func reply(_ ticket: ReplyTicket, _ message: some Message) {
        outbound.append(.post(.data(.reply(ticket, ticket.frame(message)), to: ticket.loop)))
    }

    /// Those loops have waiters for the partition, which moved on or went away.
    func wake(_ loops: UInt64, for partition: Partition) {
        var bits = loops
        while bits != 0 {
            let loop = LoopID(bits.trailingZeroBitCount)
            bits &= bits - 1
            invariant(loop.index < broker.config.dataLoops, "unknown data loop \(loop.index) is waiting for \(partition.id)")
            outbound.append(.post(.data(.advanced([partition]), to: loop)))
        }
    }

    /// Begins or completes an fsync of the partition, off this loop.
    func scheduleSync(of partition: Partition, _ step: Partition.SyncStep = .begin) {
        guard let index = directories.index(of: partition.disk) else { invariantFailed("\(partition.id) has no log directory") }
        syncQueue.add((partition, step), directory: index)
    }

    /// The cluster as a client of `listener` is told it.
    func view(_ listener: String) -> ClusterView {
        ClusterView(
            topology: broker.topology.current(), config: broker.config, clusterID: broker.clusterID,
            listener: listener)
    }

    // MARK: - Within

    private func synced(_ outcome: SyncOutcome) {
        switch outcome.owner {
        case .metadataLog, .snapshot, .journalGrowth: invariantFailed("another loop's fsync was misrouted to the control loop")
        case .journal(let disk, let ticket):
            if let error = outcome.error { return failed(disk, error) }
            _ = disk.journal?.ended(ticket)
        case .partition(let partition, let sync):
            if let error = outcome.error { return failed(partition.disk, error) }
            scheduleSync(of: partition, .complete(sync))
        }
    }

    private func syncWorkEnded(_ work: PartitionSyncWork) {
        syncQueue.ended(work, at: now.instant)
        for (partition, synced) in work.results {
            if let error = synced.diskError { failed(partition.disk, error) }
            if let next = synced.sync { emit(.sync(next)) }
            wake(synced.wake, for: partition)
        }
        checkSettlings()
    }
}
