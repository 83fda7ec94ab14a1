import BrokerRuntime
import CommitLog
import HashTreeCollections
package import Metadata
package import Partitions
import Ports
package import Vocabulary

/// Moves replicas between this broker's log directories, one at a time (KIP-113).
package final class LogMover: LoopService {
    /// How long a move waits for the last commits. A follower that is down must not keep the partition closed.
    private static let closingMaxMs: Int64 = 1000
    private static let offlineMaxMs: Int64 = 3000
    private static let shortageRetryMs: Int64 = 1000

    private let loop: ControlEnvironment
    private let topics: HostedTopics
    private let controller: ControllerClient
    private let disks: DiskMonitor
    private let roles: ReplicaRoles
    private let leaderChanges: LeaderChanges
    private let provisioner: LogProvisioner
    /// The destination of each queued move, as an index of the log directories.
    private var queued: [TopicIDPartition: Int] = [:]
    private(set) var current: LogMove?
    /// When the paused current move continues.
    private(set) var nextWake: Instant?
    private var closingDeadline: Instant = Instant(nanoseconds: 0)
    private var afterReplacement: [() -> Void] = []

    package init(
        loop: ControlEnvironment, topics: HostedTopics, controller: ControllerClient, disks: DiskMonitor,
        roles: ReplicaRoles,
        leaderChanges: LeaderChanges, provisioner: LogProvisioner
    ) {
        self.loop = loop
        self.topics = topics
        self.controller = controller
        self.disks = disks
        self.roles = roles
        self.leaderChanges = leaderChanges
        self.provisioner = provisioner
    }

    private var directories: LogDirectories { loop.directories }

    package func isMoving(_ partition: Partition) -> Bool { current?.partition === partition }

    /// Queued or in progress.
    package func hasMove(of key: TopicIDPartition) -> Bool {
        queued[key] != nil || current?.partition.key == key
    }

    /// The partition has released its log, and a new `Partition` is about to take over.
    func isReplacing(_ partition: Partition) -> Bool { isMoving(partition) && current?.released != nil }

    func afterReplacement(_ action: @escaping () -> Void) { afterReplacement.append(action) }

    /// Queues a move, in place of any earlier one of that replica.
    package func move(_ id: TopicPartition, to path: String) -> ErrorCode {
        guard
            let destination = directories.firstIndex(where: {
                ($0.disk.disk.name == path || $0.disk.disk.absolutePath == path) && !$0.isMetadataOnly
            })
        else {
            return .logDirNotFound
        }
        guard !directories[destination].isOffline else { return .kafkaStorageError }
        guard let topic = loop.image.topicIDs[id.topic],
            let partition = loop.schedule.partition(TopicIDPartition(topic: topic, partition: id.partition))
        else {
            if directories[destination].isCordoned { return .invalidReplicaAssignment }
            directories.prefer(destination, for: id)
            let state = loop.image.topicIDs[id.topic].flatMap { loop.image.partition($0, id.partition) }
            return state == nil ? .unknownTopicOrPartition : .replicaNotAvailable
        }
        if partition.offlineReason != nil, !isReplacing(partition) { return .kafkaStorageError }
        // Naming its present directory cancels a move.
        if directories[destination].isCordoned, directories.index(of: partition.disk) != destination {
            return .invalidReplicaAssignment
        }
        queued[partition.key] = nil
        if let current, current.partition === partition {
            if current.index == destination { return .none }
            // A move that has nearly ended completes, and the next one starts from there.
            if isReplacing(partition) { queued[partition.key] = destination } else { abandon(current) }
        }
        if directories.index(of: partition.disk) != destination { queued[partition.key] = destination }
        return .none
    }

    func advance() {
        if current == nil, !queued.isEmpty { startNext() }
        // The rate may have been raised since the pause began.
        if nextWake != nil, case .pausing? = current?.phase {
            nextWake = loop.broker.throttles.logDirectories.nextFree(after: loop.now) ?? loop.now
        }
        guard let move = current, let due = nextWake, due <= loop.now else { return }
        nextWake = nil
        switch move.phase {
        case .copied: release(move)
        case .returned: restoreSource(of: move)
        default:
            move.goOn()
            run(move)
        }
    }

    /// The replica is being deleted.
    func cancel(of partition: Partition, _ topic: RunningTopic) {
        guard let move = current, move.partition === partition else { return }
        (current, nextWake, afterReplacement) = (nil, nil, [])
        directories[move.index].partitionCount -= 1
        if !directories[move.index].isOffline {
            provisioner.enqueue(.discard(move), partition.id.partition, of: topic, in: move.index)
        }
    }

    /// Blocks on the disk. The next start removes the copy.
    package func stop() {
        guard let move = current else { return }
        move.abandon()
        move.returnLog()
        keepSource(of: move)
    }

    /// After a new registration, reports the moves that the controller could not be told about before.
    package func reportLocations() {
        let moved = loop.schedule.partitions().filter { partition in
            guard partition.offlineReason == nil,
                let recorded = loop.image.partitions[partition.key]?.directory(on: loop.nodeID)
            else { return false }
            return recorded != partition.disk.directoryID && recorded != ReplicaDirectory.unassigned
        }
        if !moved.isEmpty { controller.assign(moved.map(DirectoryAssignment.init)) }
    }

    // MARK: - The steps of a move

    @_optimize(none)
    private func startNext() {
        // A topic with pending directory operations has its turn later.
        for (key, index) in queued.sorted(by: { $0.key < $1.key })
        where topics[key.topic]?.ordersLeft ?? 0 == 0 {
            queued[key] = nil
            guard let partition = loop.schedule.partition(key),
                let from = directories.index(of: partition.disk), from != index,
                let topic = topics[key.topic], let source = directories[from].directory,
                let destination = directories[index].directory,
                !directories[index].isOffline, let size = partition.reader?.byteCount
            else { continue }
            let disk = directories[index].disk
            if disk.standing == .full || disk.available - size < loop.broker.config.diskMinFreeBytes {
                loop.log(
                    .error,
                    "Cannot move a replica: the destination log directory does not have enough space.",
                    partition.id.logFields + [("log.dir", disk.disk.name), ("bytes", "\(size)")])
                continue
            }
            let move = LogMove(
                partition, from: source, to: index, disk, destination, topic.config.log,
                rate: loop.broker.throttles.logDirectories,
                now: loop.turn.now.timestamp)
            directories[index].partitionCount += 1
            current = move
            return run(move)
        }
    }

    private func run(_ move: LogMove) {
        loop.work.run(move) { [unowned self] in if move === current { stepEnded(move) } }
    }

    @_optimize(none)
    private func stepEnded(_ move: LogMove) {
        let isDestinationUsable = move.disk.standing != .offline && move.disk.standing != .full
        switch move.phase {
        // It was abandoned.
        case .copying, .finishing, .returning: break
        case .pausing where !isDestinationUsable, .copied where !isDestinationUsable,
            .done where !isDestinationUsable:
            restoreSource(of: move)
        case .pausing:
            let throttle = loop.broker.throttles.logDirectories
            throttle.charge(move.byteCount, at: loop.now)
            nextWake = throttle.nextFree(after: loop.now) ?? loop.now
        case .copied:
            closingDeadline = loop.now.adding(milliseconds: Self.closingMaxMs)
            release(move)
        case .done: complete(move)
        case .blocked:
            keepSource(of: move)
            guard let topic = topics[move.partition.topicID], !directories[move.index].isOffline else {
                return
            }
            queued[move.partition.key] = move.index
            provisioner.enqueue(
                .retire(delayMs: 0, mayReturn: true), move.partition.id.partition, of: topic, in: move.index)
            provisioner.start()
        case .returned:
            guard let error = move.returnFailure else { return abandon(move) }
            disks.failed(move.partition.disk, error)
            // The log is not durable yet, which its next `Partition` would assume.
            if error.isResourceShortage {
                return nextWake = loop.now.adding(milliseconds: Self.shortageRetryMs)
            }
            // The failed source may still be marked incomplete. The next start then deletes it, and needs the copy.
            if move.isCopyComplete { keepSource(of: move) } else { abandon(move) }
        case .failed(let failure):
            if case .stale = failure.error {
                // The log was truncated during the copy.
                queued[move.partition.key] = move.index
            } else {
                loop.log(
                    .error, "A replica could not be moved to another log directory.",
                    move.partition.id.logFields + [("reason", "\(failure.error)")])
            }
            switch failure.error {
            case .unfitting, .corrupted:
                loop.post(.control(ReplicaFault.suspected(move.partition, from: move.copiedEnd)))
            default: break
            }
            if case .disk(let error) = failure.error, !failure.isOfSource, error.concernsWholeDisk {
                disks.failed(move.disk, error)
            }
            restoreSource(of: move)
        }
    }

    /// Closes the partition and takes its log. Pending records commit first, or their producers would resend them.
    private func release(_ move: LogMove) {
        let partition = move.partition
        guard loop.schedule.partition(partition.key) === partition else { return abandon(move) }
        if !partition.close(), loop.now < closingDeadline {
            return nextWake = loop.now.adding(milliseconds: 1)
        }
        guard let released = partition.release("it is moving to \(move.disk.disk.name)") else {
            guard partition.offlineReason == nil else { return abandon(move) }
            if partition.reader?.isClosed == true {
                // A log that fails to open goes offline, which ends the move.
                return loop.work.run(in: .maintenance(partition.disk)) {
                    try? partition.openLog()
                } completion: { [unowned self] _ in
                    if move === current { nextWake = loop.now.adding(milliseconds: BusyPartitions.retryMs) }
                }
            }
            return nextWake = loop.now.adding(milliseconds: BusyPartitions.retryMs)
        }
        loop.wake(released.wake, for: partition)
        leaderChanges.followedLeaderChanged(of: partition)
        move.finish(released, now: loop.turn.now.timestamp)
        run(move)
        loop.after(ms: Self.offlineMaxMs) { [unowned self] in if move === current { leaveISR(move) } }
    }

    /// A disk hangs in the move's last step, in which the replica is offline. The end of the move reports it again.
    private func leaveISR(_ move: LogMove) {
        let partition = move.partition
        guard let state = loop.image.partitions[partition.key], state.isr.contains(loop.nodeID),
            state.isr.count > 1
        else { return }
        loop.log(
            .warning, "A replica's move to another log directory hangs; the other replicas take over.",
            partition.id.logFields + [("log.dir", move.disk.disk.name)])
        controller.assign([DirectoryAssignment(partition: partition.key, directory: ReplicaDirectory.lost)])
        afterReplacement { [unowned self] in
            if let new = loop.schedule.partition(partition.key) {
                controller.assign([DirectoryAssignment(new)])
            }
        }
    }

    @_optimize(none)
    private func complete(_ move: LogMove) {
        guard let log = move.log, let source = directories.index(of: move.partition.disk) else {
            invariantFailed("the move of \(move.partition.id) has no destination log or no source directory")
        }
        current = nil
        let partition = replacePartition(of: move, with: log, in: move.index)
        directories[source].partitionCount -= 1
        // A start looks where the controller has recorded the replica, so the source stays until that is committed.
        controller.assign([DirectoryAssignment(partition)]) { [unowned self] in
            removeSource(of: partition, in: source)
        }
        loop.log(
            .info, "A replica has moved to another log directory.",
            partition.id.logFields + [("log.dir", move.disk.disk.name)])
    }

    private func removeSource(of partition: Partition, in index: Int) {
        // The replica may have moved back, or be moving back.
        guard let topic = topics[partition.topicID], let latest = loop.schedule.partition(partition.key),
            !directories[index].isOffline,
            directories.index(of: latest.disk) != index, !isMoving(latest)
        else { return }
        provisioner.enqueue(
            .retire(delayMs: topic.config.log.fileDeleteDelayMs, mayReturn: true), partition.id.partition,
            of: topic, in: index)
        provisioner.start()
    }

    @discardableResult
    @_optimize(none)
    private func replacePartition(of move: LogMove, with log: Log, in index: Int) -> Partition {
        let (old, disk) = (move.partition, directories[index].disk)
        guard let released = move.released, let topic = topics[old.topicID] else {
            invariantFailed("\(old.id) was not released, or no longer exists")
        }
        let new = Partition(
            taking: released, log: log, of: old, on: disk, writeCaching: topic.config.writeCaching)
        // Before it is published, because its high watermark assumes that the log is durable.
        if disk.standing == .offline { _ = new.takeOffline("the log directory \(disk.disk.name) is offline") }
        old.hasLeft()
        loop.schedule.remove(old)
        loop.schedule.add(new, in: index, now: loop.turn.now)
        (topic.partitions[Int(new.id.partition)], topic.isStale) = (new, true)
        if topic.published != nil { topics.publish([topic]) }
        if let state = loop.image.partition(new.topicID, new.id.partition) { roles.assign(state, to: new) }
        roles.apply(topic.config, to: new)
        let actions = afterReplacement
        afterReplacement = []
        for action in actions { action() }
        leaderChanges.followedLeaderChanged(of: new)
        return new
    }

    // MARK: - Giving up

    /// A released source log must be made durable before it is used again.
    private func restoreSource(of move: LogMove) {
        if move.released == nil { return abandon(move) }
        move.giveBack()
        run(move)
    }

    private func keepSource(of move: LogMove) {
        (current, nextWake) = (nil, nil)
        directories[move.index].partitionCount -= 1
        move.partition.reopen()
        guard let released = move.released, let source = directories.index(of: move.partition.disk) else {
            return
        }
        replacePartition(of: move, with: released.log, in: source)
    }

    /// Keeps the source, and deletes the copy.
    private func abandon(_ move: LogMove) {
        keepSource(of: move)
        guard let topic = topics[move.partition.topicID], !directories[move.index].isOffline else { return }
        provisioner.enqueue(.discard(move), move.partition.id.partition, of: topic, in: move.index)
        provisioner.start()
    }
}
