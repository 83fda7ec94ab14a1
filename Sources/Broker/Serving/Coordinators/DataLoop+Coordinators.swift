import CommitLog
import Coordinators
import Groups
import Loops
import Messages
import Metadata
import Partitions
import Records
import Transactions
import Vocabulary
import Wire

/// The runtime of coordinators: groups and transactions are coordinated on the first data loop. Requests come there from all others, and what is
/// decided goes to a partition's log like any producer's records. An answer leaves once what it rests on is committed.
extension DataLoop {
    private static let clientIDLengthMax = 255

    @inline(never) @_semantics("optimize.sil.specialize.generic.never")
    func handleCoordinated(_ message: some Message, _ context: RequestContext) {
        // It is kept with each member, and begins its id.
        let clientID = String((context.clientID ?? "").unicodeScalars.prefix(Self.clientIDLengthMax))
        coordinateSoon(CoordinatorRequest(message: message, ticket: context.ticket(on: id), clientID: clientID, host: "/\(context.connection.peer)"))
    }

    @inline(never)
    func coordinateSoon(_ request: CoordinatorRequest) {
        if id == .coordinators, !request.ticket.isOwn { coordinate(request) } else { emit(.post(.data(.coordinate(request), to: .coordinators))) }
    }

    func coordinate(_ request: CoordinatorRequest) {
        if !coordinateTransactions(request) { coordinateGroups(request) }
    }

    @inline(never)
    func refuse(_ request: CoordinatorRequest, _ error: ErrorCode) { answerNow(request, refusal(of: request, error)) }

    @inline(never)
    private func refusal(of request: CoordinatorRequest, _ error: ErrorCode) -> any Message {
        let version = request.ticket.apiVersion
        return TransactionErrors.answer(to: request.message, error, version: version) ?? GroupErrors.answer(to: request.message, error, version: version)
    }

    // MARK: - Shards

    /// Of a group or transactional id: it stands in each record about it.
    private static let nameBytesMax = 4096

    /// The shard that has a group or transactional id, or why it cannot be asked.
    func shard(_ kind: CoordinatorShard.Kind, of name: String, writes: Bool) -> Result<CoordinatorShard, ErrorCode> {
        if name.utf8.count > Self.nameBytesMax { return .failure(kind == .groups ? .invalidGroupId : .invalidRequest) }
        guard let topic = topology.topic(named: kind.topic) else { return .failure(.notCoordinator) }
        let index = CoordinatorShards.partition(of: name, count: Int32(topic.partitions.count))
        guard let partition = topic.partition(index), partition.isLed else { return .failure(.notCoordinator) }
        if writes, !canWrite(to: partition) { return .failure(.coordinatorNotAvailable) }
        guard let shard = currentShard(kind, of: partition), let machine = shard.machine else { return .failure(.coordinatorLoadInProgress) }
        machine.turn(to: now)
        return .success(shard)
    }

    /// - Returns: nil when it was just begun to load, or could not be and is tried again later.
    func currentShard(_ kind: CoordinatorShard.Kind, of partition: Partition) -> CoordinatorShard? {
        let key = CoordinatorShard.Key(kind: kind, partition: partition.id.partition)
        let epoch = partition.leaderEpoch
        if let shard = shards.all[key] {
            if shard.partition === partition, shard.epoch == epoch { return shard }
            lose(shard)
        }
        if let at = shards.retriesAt[key], at > now.instant { return nil }
        guard let reader = partition.reader else { return nil }
        let shard = CoordinatorShard(kind, partition, epoch: epoch)
        shards.begin(shard)
        let machine: any CoordinatorMachine = switch kind {
        case .groups: GroupShard(groupSettings(), offsetMemory, image: topology.image, now: now, seed: random.next())
        case .transactions: TransactionShard(transactionSettings(), producerIDs, transactionMemory, image: topology.image, now: now)
        }
        emit(.work(WorkRequest(CoordinatorLoad(shard, reader, into: machine), for: nil, loop: id)))
        return nil
    }

    /// What is coordinated here, for those who ask for all of it.
    /// - Returns: also whether that is everything: a partition may have come here a moment ago.
    func loadedShards(_ kind: CoordinatorShard.Kind) -> (shards: [CoordinatorShard], areAll: Bool) {
        let led = (topology.topic(named: kind.topic)?.partitions ?? []).compactMap { $0 }.filter(\.isLed)
        let loaded = led.compactMap { currentShard(kind, of: $0) }.filter { $0.machine != nil }
        return (loaded, loaded.count == led.count)
    }

    func loaded(_ load: CoordinatorLoad) {
        let shard = load.shard
        guard shards.isCurrent(shard) else { return }
        let fields = [("topic", shard.key.kind.topic), ("partition", String(shard.key.partition)), ("leader.epoch", "\(shard.epoch)")]
        if load.isStale { return lose(shard, againMs: 10) }
        if let problem = load.problem {
            if let attempts = shards.loadErrors[shard.key, default: RepeatedLine()].occurred(at: now.instant) {
                let details = [("offset", "\(problem.offset)"), ("reason", problem.reason), ("attempts", "\(attempts)"), ("remedy", problem.remedy)]
                log(.error, "Failed to load a coordinator partition; its groups or transactions are unavailable.", fields + details)
            }
            if load.corruptReplica != nil { emit(.post(.control(.worked(load)))) }
            return lose(shard, againMs: 5000)
        }
        shards.retriesAt[shard.key] = nil
        shards.loadErrors[shard.key] = nil
        // What was written before this broker led is committed with the first record of its own.
        shard.grew(to: shard.partition.reader?.endOffset ?? 0, about: nil)
        load.machine.turn(to: now)
        load.machine.wake()
        shard.machine = load.machine
        if load.recordCount > 0 {
            let what = shard.key.kind == .groups ? "Loaded a group coordinator partition." : "Loaded a transaction coordinator partition."
            log(.info, what, fields + [("records", String(load.recordCount))])
        }
        settle(shard)
        for key in [shard.key, .any] { resumeLoadWaits(for: key) }
    }

    /// Shards are loaded as soon as this broker leads their partitions, so that clients find their coordinator ready.
    func lookForShards() {
        guard id == .coordinators, coordinatorsSeen != topology.version else { return }
        coordinatorsSeen = topology.version
        let (groups, transactions) = (groupSettings(), transactionSettings())
        for shard in shards.sorted {
            guard shard.partition.isLed, shard.partition.leaderEpoch == shard.epoch else {
                lose(shard)
                continue
            }
            shard.groups?.configure(groups)
            shard.transactions?.configure(transactions)
        }
        for kind in CoordinatorShard.Kind.allCases {
            for case let partition? in topology.topic(named: kind.topic)?.partitions ?? [] where partition.isLed { _ = currentShard(kind, of: partition) }
        }
        resumeLostLoadWaits()
    }

    // MARK: - What is decided

    /// Writes what the machine decided, and answers those who waited for it.
    func settle(_ shard: CoordinatorShard) {
        guard let machine = shard.machine else { return }
        let records = machine.takeRecords()
        if !records.isEmpty, !append(records, to: shard) {
            // The disk may be full: it is read anew, and not at once.
            return lose(shard, againMs: 1000)
        }
        for answer in machine.takeAnswers() {
            if let waiting = shards.take(answer.caller) { answered(waiting, answer.message, shard) }
        }
        if let groups = shard.groups { settle(groups, of: shard) }
        if let transactions = shard.transactions { settle(transactions, of: shard) }
        shards.isDue(at: machine.nextDeadline)
    }

    private static let barredMs: Int64 = 500

    func canWrite(to partition: Partition) -> Bool {
        let inSyncMin = topology.topic(id: partition.topicID)?.config.minInSyncReplicas ?? 0
        return partition.refusalToWrite(inSyncMin: inSyncMin) == nil && partition.disk.standing != .full
    }

    /// Records that belong to a producer's transaction have batches of their own.
    private func append(_ records: [CoordinatorRecord], to shard: CoordinatorShard) -> Bool {
        var batches: [[UInt8]] = []
        var builder = BatchBuilder()
        var producer: CoordinatorRecord.Producer?
        for record in records {
            if !builder.isEmpty, record.producer != producer || builder.sizeInBytes >= Self.batchBytes { batches.append(builder.finish()) }
            producer = record.producer
            (builder.producerID, builder.producerEpoch) = (producer?.id ?? -1, producer?.epoch ?? -1)
            builder.isTransactional = producer != nil
            builder.append(timestamp: now.timestamp.milliseconds, key: record.key, value: record.value)
        }
        if !builder.isEmpty { batches.append(builder.finish()) }
        var end = shard.end
        for index in batches.indices {
            let isWritten = batches[index].withUnsafeMutableBytes { bytes in
                guard let header = try? BatchHeader(bytes.bytes, at: 0) else { invariantFailed("a locally built batch has no valid header") }
                var items = [AppendItem(bytes: bytes, header: header, transaction: .known)]
                let appended = shard.partition.append(&items, in: shard.epoch, awaits: true, loop: id, now: now.timestamp)
                if let failure = appended.failure {
                    if let error = failure.diskError { diskFailed(shard.partition.disk, error) }
                    wake(appended.wake, for: shard.partition)
                    return false
                }
                carryOut(appended, on: shard.partition, byteCount: bytes.count)
                // Its producer was fenced there between two looks.
                guard case .appended(let base, _) = items[0].outcome else { return false }
                end = base + Int64(header.lastOffsetDelta) + 1
                return true
            }
            if !isWritten { return false }
        }
        shard.grew(to: end, about: records.map(\.name))
        return true
    }

    private static let batchBytes = 512 << 10

    /// What an answer rests on: what a shard knows of that group or transactional id; nil: of all.
    typealias Rest = (shard: CoordinatorShard, name: String?)

    /// Answers once everything is committed that the answer rests on.
    @inline(never) @_semantics("optimize.sil.specialize.generic.never")
    func hold(_ request: CoordinatorRequest, _ answer: any Message, _ rests: [Rest]) {
        // What it rests on could not be written.
        guard rests.allSatisfy({ shards.isCurrent($0.shard) }) else { return refuse(request, .coordinatorNotAvailable) }
        // A request may name several groups of one shard.
        var required = [ObjectIdentifier: Offset]()
        var open: [CoordinatorShard] = []
        for (shard, name) in rests {
            let end = shard.end(of: name)
            guard end > shard.partition.highWatermark else { continue }
            if required.updateValue(max(end, required[ObjectIdentifier(shard)] ?? 0), forKey: ObjectIdentifier(shard)) == nil { open.append(shard) }
        }
        if open.isEmpty || Canary.answersUncommitted.isChosen { return answerNow(request, answer) }
        let deadline = now.instant.adding(milliseconds: Self.commitMs)
        shards.hold(HeldAnswer(request, answer, required, deadline: deadline), for: open)
        shards.isDue(at: deadline)
        for shard in open.sorted(by: { $0.key < $1.key }) { awaitCommit(of: shard, upTo: required[ObjectIdentifier(shard)]!) }
    }

    /// Sees to it that this loop is told when more of the shard's partition is committed.
    @inline(never)
    func awaitCommit(of shard: CoordinatorShard, upTo end: Offset) {
        // It may have moved just now, or be led elsewhere.
        guard let highWatermark = shard.partition.await(by: id) else { return coordinatorLost(shard.partition) }
        if highWatermark >= end { coordinatorAdvanced(shard.partition, highWatermark) }
    }

    private static let commitMs: Int64 = 5000

    @inline(never) @_semantics("optimize.sil.specialize.generic.never")
    func answerNow(_ request: CoordinatorRequest, _ answer: any Message) {
        let ticket = request.ticket
        if ticket.isOwn { return emit(.post(.data(.answered(ticket, answer), to: ticket.loop))) }
        var frame = ticket.frame(answer)
        // Lists may be longer than any answer is to be.
        if frame.isEmpty { frame = ticket.frame(refusal(of: request, .policyViolation)) }
        if ticket.loop == id { deliverReply(ticket, frame) } else { emit(.post(.data(.reply(ticket, frame), to: ticket.loop))) }
    }

    /// More of the partition is committed.
    func coordinatorAdvanced(_ partition: Partition, _ highWatermark: Offset) {
        guard let shard = coordinatorShard(on: partition) else { return }
        // What it waits for may be gone.
        guard shard.epoch == partition.leaderEpoch else { return lose(shard, againMs: 0) }
        for held in shards.release(shard, upTo: highWatermark) { answerNow(held.request, held.answer) }
        releaseEndings(of: shard, upTo: highWatermark)
    }

    /// Whether something waits for more of it.
    func coordinatorWaits(for partition: Partition) -> Bool { coordinatorShard(on: partition)?.isWaiting ?? false }

    private func coordinatorShard(on partition: Partition) -> CoordinatorShard? {
        guard id == .coordinators, !shards.all.isEmpty,
            let kind = CoordinatorShard.Kind.allCases.first(where: { $0.topic == partition.id.topic }),
            let shard = shards.all[.init(kind: kind, partition: partition.id.partition)], shard.partition === partition
        else { return nil }
        return shard
    }

    func coordinatorLost(_ partition: Partition) {
        if let shard = coordinatorShard(on: partition) { lose(shard) }
    }

    /// Another broker coordinates these, or this one reads them anew: what was decided and not committed may not have been.
    /// - Parameter againMs: it is not read anew before that.
    private func lose(_ shard: CoordinatorShard, againMs: Int64? = nil) {
        if let againMs {
            let then = now.instant.adding(milliseconds: againMs)
            shards.retriesAt[shard.key] = then
            shards.isDue(at: then)
        }
        for held in shards.drop(shard) { refuse(held.request, .notCoordinator) }
        for waiting in shards.takeWaiting(of: shard) {
            // One of several parts speaks for all.
            if waiting.part?.batch.fail() ?? true { refuse(waiting.request, .notCoordinator) }
        }
    }

    // MARK: - Time

    /// - Returns: when to call again at the latest.
    func advanceCoordinators() -> Instant? {
        guard let due = shards.due else { return nil }
        guard due <= now.instant else { return due }
        for request in shards.loadWaits.takeLate(at: now.instant) { coordinate(request) }
        for shard in shards.sorted {
            for held in shards.takeLate(shard, at: now.instant) { refuse(held.request, .coordinatorNotAvailable) }
            guard let machine = shard.machine, let due = machine.nextDeadline, due <= now.instant else { continue }
            guard shard.partition.isLed, shard.partition.leaderEpoch == shard.epoch else {
                lose(shard, againMs: 0)
                continue
            }
            // Clients are refused while nothing can be written: nobody's time runs out meanwhile.
            guard canWrite(to: shard.partition) else {
                shard.isBarred = true
                continue
            }
            machine.turn(to: now)
            if shard.isBarred {
                shard.isBarred = false
                machine.excuseDelay()
            }
            machine.advance()
            settle(shard)
        }
        // Nobody may ask for it, and its transactions are to end all the same.
        for key in shards.takeRetries(at: now.instant) {
            if let partition = topology.topic(named: key.kind.topic)?.partition(key.partition), partition.isLed { _ = currentShard(key.kind, of: partition) }
        }
        shards.findDue()
        if shards.all.values.contains(where: \.isBarred) { shards.isDue(at: now.instant.adding(milliseconds: Self.barredMs)) }
        return shards.due
    }
}
