import CommitLog
import HashTreeCollections
import Loops
import Messages
import Metadata
import Partitions
import Ports
import Vocabulary

/// Replicas that go to other log directories of this broker, one after the other.
struct LogMoves {
    /// Where they are to go, as an index of the log directories.
    var wanted = [TopicIDPartition: Int]()
    var current: LogMove?
    /// It goes on then: the throttle lets it, or it is looked again whether the partition can leave.
    var resumesAt: Instant?
    /// Then it leaves, whoever still waits.
    var leavesBy = Instant(nanoseconds: 0)
    /// ISR responses that arrived after the partition was released. Its successor still waits for them.
    var isrResponses: [(result: PartitionResult, proposal: PartitionProposal)] = []
}

extension ControlLoop {
    /// AlterReplicaLogDirs (34). Source: KIP-113.
    @_optimize(none)
    func alterLogDirs(_ request: AlterReplicaLogDirsRequest) -> AlterReplicaLogDirsResponse {
        var results = [ExactText: [AlterReplicaLogDirsResponse.AlterReplicaLogDirPartitionResult]]()
        for directory in request.dirs {
            let index = directories.firstIndex { $0.disk.disk.name == directory.path }
            for topic in directory.topics {
                for number in Set(topic.partitions).sorted() {
                    var result = AlterReplicaLogDirsResponse.AlterReplicaLogDirPartitionResult()
                    result.partitionIndex = number
                    result.errorCode = move(topic.name, number, to: index).rawValue
                    results[topic.name, default: []].append(result)
                }
            }
        }
        var response = AlterReplicaLogDirsResponse()
        response.results = results.sorted { $0.key < $1.key }.map { name, partitions in
            var topic = AlterReplicaLogDirsResponse.AlterReplicaLogDirTopicResult()
            (topic.topicName, topic.partitions) = (name.text, partitions)
            return topic
        }
        return response
    }

    private func move(_ topic: String, _ number: Int32, to index: Int?) -> ErrorCode {
        guard let index else { return .logDirNotFound }
        guard !directories[index].isOffline else { return .kafkaStorageError }
        guard let id = image.topicIDs[topic], let partition = upkeep.partition(TopicIDPartition(topic: id, partition: number)) else {
            return .replicaNotAvailable
        }
        let isFinishing = moves.current?.partition === partition && moves.current?.released != nil
        if partition.offlineReason != nil, !isFinishing { return .kafkaStorageError }
        moves.wanted[partition.key] = nil
        if let current = moves.current, current.partition === partition {
            if current.index == index { return .none }
            // One that has all but arrived goes on from there.
            if isFinishing { moves.wanted[partition.key] = index } else { abandon(current) }
        }
        if directories.index(of: partition.disk) != index { moves.wanted[partition.key] = index }
        return .none
    }

    private func beginMove() {
        guard moves.current == nil, !moves.wanted.isEmpty else { return }
        // One whose topic has something done in the log directories has its turn later.
        for (key, index) in moves.wanted.sorted(by: { $0.key < $1.key }) where running[key.topic]?.ordersLeft ?? 0 == 0 {
            if moves.current != nil { return }
            moves.wanted[key] = nil
            guard let partition = upkeep.partition(key), let from = directories.index(of: partition.disk), from != index,
                let topic = running[key.topic], let source = directories[from].directory, let directory = directories[index].directory,
                !directories[index].isOffline, let size = partition.reader?.byteCount
            else { continue }
            let disk = directories[index].disk
            if disk.standing == .full || disk.available - size < broker.config.diskMinFreeBytes {
                log(
                    .error, "Cannot move a replica: the destination log directory does not have enough space.",
                    [("topic", partition.id.topic), ("partition", String(partition.id.partition)), ("log.dir", disk.disk.name), ("bytes", String(size))])
                continue
            }
            let move = LogMove(
                partition, from: source, to: index, disk, directory, topic.config.log, rate: broker.throttles.logDirectories, now: now.timestamp)
            directories[index].partitionCount += 1
            moves.current = move
            begin(move)
        }
    }

    func ended(_ move: LogMove) {
        guard move === moves.current else { return }
        let isLost = move.disk.standing == .offline || move.disk.standing == .full
        if isLost {
            switch move.phase {
            case .pausing, .copied, .done: return giveBack(move)
            default: break
            }
        }
        switch move.phase {
        case .copying, .finishing, .returning: return  // Abandoned.
        case .blocked:
            giveUpMove(move)
            guard var topic = running[move.partition.topicID], !directories[move.index].isOffline else { return }
            moves.wanted[move.partition.key] = move.index
            order(.retire(delayMs: 0, mayReturn: true), move.partition.id, &topic, in: move.index)
            running[move.partition.topicID] = topic
            beginOrders()
        case .returned:
            if let error = move.returnFailure { failed(move.partition.disk, error) }
            // The log is not durable yet, which its next `Partition` would assume.
            if move.returnFailure?.isResourceShortage == true { return moves.resumesAt = now.instant.adding(milliseconds: 1000) }
            // The failed source may still be marked incomplete, in which case the next start deletes it and needs the copy.
            if move.returnFailure != nil, move.isCopyComplete { return giveUpMove(move) }
            abandon(move)
        case .pausing:
            broker.throttles.logDirectories.charge(move.byteCount, at: now.instant)
            moves.resumesAt = broker.throttles.logDirectories.nextFree(after: now.instant) ?? now.instant
        case .copied:
            moves.leavesBy = now.instant.adding(milliseconds: Self.closingMaxMs)
            leave(move)
        case .done: arrived(move)
        case .failed(let failure):
            // Cut while it was copied: it begins anew.
            if case .stale = failure.error {
                moves.wanted[move.partition.key] = move.index
            } else {
                log(
                    .error, "A replica could not be moved to another log directory.",
                    [("topic", move.partition.id.topic), ("partition", String(move.partition.id.partition)), ("reason", "\(failure.error)")])
            }
            if case .disk(let error) = failure.error, !failure.isOfSource, Self.isFailureOfDisk(error) { failed(move.disk, error) }
            giveBack(move)
        }
    }

    /// What producers wait for is committed first: else they would be told that it failed, and send it again.
    private func leave(_ move: LogMove) {
        guard upkeep.partition(move.partition.key) === move.partition else { return abandon(move) }
        if !move.partition.close(), now.instant < moves.leavesBy {
            moves.resumesAt = now.instant.adding(milliseconds: 1)
            return
        }
        guard let released = move.partition.release("it is moving to \(move.disk.disk.name)") else {
            guard move.partition.offlineReason == nil else { return abandon(move) }
            moves.resumesAt = now.instant.adding(milliseconds: BusyPartitions.retryMs)
            return
        }
        wake(released.wake, for: move.partition)
        noteFollowing(move.partition)
        move.finish(released)
        begin(move)
    }

    /// A follower that is away must not keep the partition closed.
    private static let closingMaxMs: Int64 = 1000

    /// The old log goes on, if it had stopped.
    private func giveBack(_ move: LogMove) {
        if move.released == nil { return abandon(move) }
        move.giveBack()
        begin(move)
    }

    /// Begins the next one, or lets one that was throttled go on.
    func advanceMoves() {
        beginMove()
        guard let move = moves.current, let at = moves.resumesAt, at <= now.instant else { return }
        moves.resumesAt = nil
        if case .copied = move.phase { return leave(move) }
        if case .returned = move.phase { return giveBack(move) }
        move.goOn()
        begin(move)
    }

    @_optimize(none)
    private func arrived(_ move: LogMove) {
        guard let log = move.log, let old = directories.index(of: move.partition.disk) else { invariantFailed("the move of \(move.partition.id) has no destination log or no source directory") }
        moves.current = nil
        let partition = replace(move, with: log, on: move.disk, in: move.index)
        directories[old].partitionCount -= 1
        let place = DirectoryAssignment(partition: partition.key, directory: move.disk.directoryID)
        // A start looks for it where the controller knows it: until that is here, the old directory stays.
        insist(.setDirectories(broker.config.nodeID, epoch: brokerEpoch, [place])) { [unowned self] in retire(partition, in: old) }
        self.log(
            .info, "A replica has moved to another log directory.",
            [("topic", partition.id.topic), ("partition", String(partition.id.partition)), ("log.dir", move.disk.disk.name)])
    }

    /// Where replicas lie that the controller seeks elsewhere: it could not be told before this broker registered anew.
    func tellPlaces() {
        let moved = upkeep.partitions().filter { partition in
            guard let place = image.partitions[partition.key]?.directory(on: broker.config.nodeID), partition.offlineReason == nil else { return false }
            return place != partition.disk.directoryID && place != ReplicaDirectory.unassigned
        }
        report(moved.map { DirectoryAssignment(partition: $0.key, directory: $0.disk.directoryID) })
    }

    /// What it left behind; a start after a crash does the same.
    private func retire(_ partition: Partition, in index: Int) {
        guard var topic = running[partition.topicID], let current = upkeep.partition(partition.key), !directories[index].isOffline,
            directories.index(of: current.disk) != index, moves.current?.partition !== current  // It may be back, or on its way.
        else { return }
        order(.retire(delayMs: topic.config.log.fileDeleteDelayMs, mayReturn: true), partition.id, &topic, in: index)
        running[partition.topicID] = topic
        beginOrders()
    }

    /// Another `Partition` goes on with the log.
    @discardableResult
    @_optimize(none)
    private func replace(_ move: LogMove, with log: Log, on disk: BrokerDisk, in index: Int) -> Partition {
        guard let released = move.released, var topic = running[move.partition.topicID] else {
            invariantFailed("\(move.partition.id) was not released, or no longer exists")
        }
        let new = Partition(taking: released, log: log, of: move.partition, on: disk, writeCaching: topic.config.writeCaching)
        // Before it is published: its high watermark assumes that the log is durable.
        if disk.standing == .offline { _ = new.takeOffline("the log directory \(disk.disk.name) is offline") }
        move.partition.hasLeft()
        upkeep.remove(move.partition)
        upkeep.add(new, in: index, now: now)
        topic.partitions[Int(new.id.partition)] = new
        topic.isStale = true
        if topic.published != nil { publish(&topic) }
        running[new.topicID] = topic
        if let state = image.partition(new.topicID, new.id.partition) { assign(state, to: new) }
        apply(topic.config, to: new)  // What changed meanwhile.
        for (result, proposal) in moves.isrResponses { handleISRResponse(result, to: proposal) }
        moves.isrResponses = []
        noteFollowing(new)
        return new
    }

    /// The replica stays where it is. `returnLog` comes before, where it had been released.
    private func giveUpMove(_ move: LogMove) {
        moves.current = nil
        moves.resumesAt = nil
        directories[move.index].partitionCount -= 1
        move.partition.reopen()
        guard let released = move.released, let old = directories.index(of: move.partition.disk) else { return }
        replace(move, with: released.log, on: move.partition.disk, in: old)
    }

    /// And what there is of the copy goes.
    private func abandon(_ move: LogMove) {
        guard move === moves.current else { return }
        giveUpMove(move)
        guard var topic = running[move.partition.topicID] else { return }
        if !directories[move.index].isOffline { order(.discard(move), move.partition.id, &topic, in: move.index) }
        running[move.partition.topicID] = topic
        beginOrders()
    }

    /// The broker stops: the next start removes the copy. Waits for the disk.
    func stopMoving() {
        guard let move = moves.current else { return }
        move.abandon()
        move.returnLog()
        giveUpMove(move)
    }
}
