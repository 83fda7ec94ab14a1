import Messages
import Metadata
import Records
import Vocabulary

/// A client as a producer of transactions: it takes its line's next number, writes records for it, and commits that it did.
struct TransactorState {
    enum Step {
        /// Nothing is open.
        case idle
        /// These batches are to be written yet; some may be there already.
        case writing([Batch])
        case committingOffset
        case ending(isCommit: Bool)
    }

    struct Batch {
        let partition: Int32
        let first: KeyedRecord
        let bytes: [UInt8]
    }

    /// Two clients have each: whoever begins later fences the other.
    let line: Int32
    var transactionCoordinator: HostID?
    var groupCoordinator: HostID?
    var producer: (id: Int64, epoch: Int16)?
    var sequences: [Int32: Int32] = [:]
    /// Nil: the line's offset is to be asked for.
    var number: Int64?
    var step = Step.idle
    var attempt = ModelTransaction()
    /// Another has the line.
    var restsUntil = Instant(nanoseconds: 0)
    var next: [Int32: Int64] = [:]
}

extension KafkaClient {
    static let ledger = "ledger"
    private static let ledgerPartitions: Int32 = 4
    private static let lines = "lines"

    private var transactionalID: String { "line-\(transactor!.line)" }

    func doTransactions() {
        // At the end one of two is left, and the other's transaction is over soon.
        if isSteady, number.isMultiple(of: 2) { return }
        guard world.now >= transactor!.restsUntil else { return }
        if !isSteady, world.workload.once(in: 150) { startAnew(restMs: 0) }
        guard let topic = workload.topics[Self.ledger] else { return makeTopic(Self.ledger, partitions: Self.ledgerPartitions) }
        if world.workload.once(in: 6) { return readCommitted(topic) }
        guard let coordinator = transactor!.transactionCoordinator else { return findTransactionCoordinator(type: 1, transactionalID) { $0.transactionCoordinator = $1 } }
        guard isConnected(to: coordinator) else {
            if world.workload.once(in: 20) { transactor!.transactionCoordinator = nil }
            return
        }
        guard transactor!.producer != nil else { return takeOver(coordinator) }
        guard let groupCoordinator = transactor!.groupCoordinator else { return findTransactionCoordinator(type: 0, Self.lines) { $0.groupCoordinator = $1 } }
        switch transactor!.step {
        case .idle:
            if transactor!.number == nil { askForNumber(groupCoordinator) } else { beginTransaction(topic) }
        case .writing(let batches): write(batches, topic)
        case .committingOffset: commitNumber(groupCoordinator)
        case .ending(let isCommit): end(isCommit, coordinator)
        }
    }

    /// As another process: what was open is its successor's to end.
    func startAnew(restMs: Int64) {
        let last = transactor!
        transactor = TransactorState(line: last.line, restsUntil: world.now.adding(milliseconds: restMs))
        transactor!.transactionCoordinator = last.transactionCoordinator
    }

    // MARK: - Whom to ask

    private func findTransactionCoordinator(type: Int8, _ key: String, _ set: @escaping (inout TransactorState, HostID) -> Void) {
        guard isConnected(to: home) else { return }
        let request = FindCoordinatorRequest(keyType: type, coordinatorKeys: [key])
        ask(request, version: 4, at: home) { reply in
            guard let found = reply.coordinators.first, found.errorCode == 0 else { return }
            set(&self.transactor!, self.way(to: .broker(Int(found.nodeId))))
        }
    }

    private func takeOver(_ coordinator: HostID) {
        let request = InitProducerIdRequest(transactionalId: transactionalID, transactionTimeoutMs: 3000)
        ask(request, version: 5, at: coordinator) { answer in
            guard answer.errorCode == 0 else { return self.refusedInTransaction(answer.errorCode) }
            self.world.note(self.place, "owns input", text: "\(self.transactor!.line) as \(answer.producerId):\(answer.producerEpoch)")
            self.transactor!.producer = (answer.producerId, answer.producerEpoch)
        }
    }

    /// What passes is tried again; for the rest it begins anew.
    private func refusedInTransaction(_ code: Int16) {
        let error = ErrorCode(rawValue: code) ?? .unknownServerError
        world.note(place, "error:", text: "\(error)")
        switch error {
        case .notCoordinator, .coordinatorNotAvailable: (transactor!.transactionCoordinator, transactor!.groupCoordinator) = (nil, nil)
        case .coordinatorLoadInProgress, .concurrentTransactions, .notEnoughReplicas, .requestTimedOut, .unstableOffsetCommit, .networkException: break
        case .notLeaderOrFollower, .unknownTopicId, .unknownTopicOrPartition, .kafkaStorageError, .fencedLeaderEpoch: workload.topics = [:]
        default: startAnew(restMs: Int64.random(in: 0...2000, using: &world.workload))
        }
    }

    // MARK: - A transaction

    private func askForNumber(_ coordinator: HostID) {
        guard isConnected(to: coordinator) else { return forget(coordinator) }
        askForNumbers([transactor!.line], at: coordinator) { self.transactor!.number = $0[self.transactor!.line] }
    }

    private func forget(_ coordinator: HostID) { if world.workload.once(in: 20) { transactor!.groupCoordinator = nil } }

    private func askForNumbers(_ lines: [Int32], at coordinator: HostID, _ then: @escaping ([Int32: Int64]) -> Void) {
        var request = OffsetFetchRequest(group: Self.lines, topic: Self.ledger, partitions: lines)
        request.requireStable = true
        ask(request, version: 9, at: coordinator) { reply in
            let found = reply.groups.first
            let parts = found?.topics.first?.partitions ?? []
            let error = found.map { $0.errorCode != 0 ? $0.errorCode : parts.first { $0.errorCode != 0 }?.errorCode ?? 0 } ?? 0
            guard error == 0, parts.count == lines.count else { return self.refusedInTransaction(error) }
            then(Dictionary(uniqueKeysWithValues: parts.map { ($0.partitionIndex, max(0, $0.committedOffset)) }))
        }
    }

    private func beginTransaction(_ topic: KafkaWorkload.KnownTopic) {
        let partitions = (0..<Self.ledgerPartitions).shuffled(using: &world.workload).prefix(Int.random(in: 1...3, using: &world.workload))
        transactor!.attempt = workload.inputs.begin(transactor!.number!, of: transactor!.line)
        var batches: [TransactorState.Batch] = []
        for partition in partitions {
            let (own, bytes) = newBatch(for: .init(topic: topic.id, partition: partition), countMax: 3, in: transactor!.attempt) { builder in
                (builder.producerID, builder.producerEpoch) = transactor!.producer!
                (builder.baseSequence, builder.isTransactional) = (transactor!.sequences[partition] ?? 0, true)
            }
            transactor!.sequences[partition, default: 0] += Int32(own.count)
            batches.append(.init(partition: partition, first: own[0], bytes: bytes))
        }
        transactor!.step = .writing(batches)
    }

    private func write(_ batches: [TransactorState.Batch], _ topic: KafkaWorkload.KnownTopic) {
        guard let next = batches.first else { return transactor!.step = .committingOffset }
        guard let leader = topic.leaders[Int(next.partition)].map(way), isConnected(to: leader) else { return _ = lookAround() }
        // One request for all that this leader gets, as most clients send it, or one after the other.
        let isAlone = world.workload.once(in: 3)
        let sent = batches.filter { $0.partition == next.partition || !isAlone && topic.leaders[Int($0.partition)].map(way) == leader }
        let request = ProduceRequest(
            topic: Self.ledger, id: topic.id, batches: sent.map { ($0.partition, $0.bytes) }, transactionalID: transactionalID, timeoutMs: 2000)
        ask(request, version: 13, at: leader) { reply in
            for result in reply.responses.first?.partitionResponses ?? [] where result.errorCode == 0 {
                self.check(.init(topic: topic.id, partition: result.index)) { log throws(Violation) in
                    for batch in sent where batch.partition == result.index { try log.acknowledge(batch.first, at: result.baseOffset) }
                }
            }
            let refused = reply.responses.first?.partitionResponses.first { $0.errorCode != 0 }
            if let refused { return self.refusedInTransaction(refused.errorCode) }
            self.transactor!.step = .writing(batches.filter { batch in !sent.contains { $0.partition == batch.partition } })
        }
    }

    private func commitNumber(_ coordinator: HostID) {
        guard isConnected(to: coordinator) else { return forget(coordinator) }
        let part = TxnOffsetCommitRequest.TxnOffsetCommitRequestPartition(
            partitionIndex: transactor!.line, committedOffset: transactor!.number! + 1)
        let topic = TxnOffsetCommitRequest.TxnOffsetCommitRequestTopic(name: Self.ledger, partitions: [part])
        var request = TxnOffsetCommitRequest(
            transactionalId: transactionalID, groupId: Self.lines, topics: [topic])
        (request.producerId, request.producerEpoch) = transactor!.producer!
        ask(request, version: 5, at: coordinator) { reply in
            let error = reply.topics.first?.partitions.first?.errorCode ?? 0
            if error != 0 { return self.refusedInTransaction(error) }
            self.transactor!.step = .ending(isCommit: !self.world.workload.once(in: 5))
        }
    }

    private func end(_ isCommit: Bool, _ coordinator: HostID) {
        var request = EndTxnRequest(transactionalId: transactionalID, committed: isCommit)
        (request.producerId, request.producerEpoch) = transactor!.producer!
        let attempt = transactor!.attempt
        if isCommit { attempt.requestCommit() }
        ask(request, version: 5, at: coordinator) { answer in
            if answer.errorCode != 0 { return self.refusedInTransaction(answer.errorCode) }
            self.world.check("EndTxn") { () throws(Violation) in try attempt.resolve(isCommitted: isCommit, by: "the response") }
            if isCommit { self.workload.count(\.transactions) }
            if (answer.producerId, answer.producerEpoch) != self.transactor!.producer! { self.transactor!.sequences = [:] }
            self.transactor!.producer = (answer.producerId, answer.producerEpoch)
            self.transactor!.number! += isCommit ? 1 : 0
            self.transactor!.step = .idle
        }
    }

    // MARK: - Reading

    private func readCommitted(_ topic: KafkaWorkload.KnownTopic) {
        let partition = Int32.random(in: 0..<Self.ledgerPartitions, using: &world.workload)
        let start = Int64.random(in: 0...Int64(3 * workload.transactionsCommitted / 2 + 1), using: &world.workload)
        fetchCommitted(partition, from: start, topic) { _, _ in }
    }

    /// - Parameter then: gets where to read on, and whether that is the end, with no transaction open.
    private func fetchCommitted(
        _ partition: Int32, from start: Int64, _ topic: KafkaWorkload.KnownTopic, _ then: @escaping (Int64, Bool) -> Void
    ) {
        guard let leader = topic.leaders[Int(partition)].map(way), isConnected(to: leader) else { return _ = lookAround() }
        var request = FetchRequest(.init(topic: topic.id, partition: partition), from: start, maxBytes: 1 << 16, maxWaitMs: 50)
        request.isolationLevel = 1
        ask(request, version: 13, at: leader) { reply in
            guard let answer = reply.responses.first?.partitions.first else { return }
            if answer.errorCode == ErrorCode.offsetOutOfRange.rawValue { return }
            if answer.errorCode != 0 { return self.refusedInTransaction(answer.errorCode) }
            guard let end = self.took(answer, from: start, .init(topic: topic.id, partition: partition), readsCommitted: true) else { return }
            then(end, end == start && answer.lastStableOffset == answer.highWatermark && start >= answer.highWatermark)
        }
    }

    // MARK: - At the end

    /// Reads the lines' numbers, then all partitions; transactions that nobody ends any more are over soon.
    func auditTransactions() {
        guard let topic = workload.topics[Self.ledger] else { return makeTopic(Self.ledger, partitions: Self.ledgerPartitions) }
        if transactor!.next.isEmpty {
            guard let coordinator = transactor!.groupCoordinator else { return findTransactionCoordinator(type: 0, Self.lines) { $0.groupCoordinator = $1 } }
            guard isConnected(to: coordinator) else { return transactor!.groupCoordinator = nil }
            return askForNumbers(Array(0..<Int32(options.transactors / 2)), at: coordinator) { self.transactor!.next = $0 }
        }
        readOn(0, from: 0, topic)
    }

    func readOn(_ partition: Int32, from start: Int64, _ topic: KafkaWorkload.KnownTopic) {
        fetchCommitted(partition, from: start, topic) { end, isEnd in
            if !isEnd { return self.audits[0] = .transactions(partition, from: end) }
            self.check(.init(topic: topic.id, partition: partition)) { log throws(Violation) in try log.check(end: end, known: log.end) }
            if partition + 1 < Self.ledgerPartitions { return self.audits[0] = .transactions(partition + 1, from: 0) }
            self.world.check("the audit") { () throws(Violation) in try self.workload.inputs.check(positions: self.transactor!.next) }
            self.audits.removeFirst()
        }
    }
}
