import Messages
import Metadata
import Records
import Vocabulary
import Wire

/// Writes to its targets with acks=all and sometimes acks=1, each batch with a random codec.
final class ModelProducer: ClientDriver {
    enum Kind {
        /// Never retries.
        case plain
        case idempotent
        /// Adds partitions explicitly and keeps its epoch across transactions, as librdkafka does.
        case transactionalV1
        /// Gets a new epoch with each transaction (KIP-890).
        case transactionalV2
    }

    private struct PendingBatch {
        let target: RecordLedger
        let firstID: Int
        let bytes: [UInt8]
        let didAppend: (Int64) -> Void
    }

    private struct Transaction {
        let outcome = ModelTransaction()
        let commits: Bool
        var batchesLeft: Int
        var partitions: [RecordLedger] = []
    }

    let pauseMs: Int
    /// Each initialization draws its `transaction.timeout.ms` from these.
    var transactionTimeoutsMs: ClosedRange<Int> = 2000...6000
    /// When a batch, or for a transactional producer the end of a transaction, was last acknowledged.
    private(set) var succeededAt = Instant(nanoseconds: 0)
    private unowned let cluster: Cluster
    private let kind: Kind
    private let targets: [RecordLedger]
    private let transactionalID: String?
    private let scratch = CodecScratch()
    private let coordinator: CoordinatorConnection
    private var identity: (id: Int64, epoch: Int16)?
    private var sequences: [TopicPartition: Int32] = [:]
    private var pending: PendingBatch?
    private var transaction: Transaction?
    /// The network may deliver a copy of it during a later transaction, which only KIP-890 makes harmless.
    private var lastEnd: EndTxnRequest?
    private var startedAt: Instant = Instant(nanoseconds: 0)
    private var idleUntil = Instant(nanoseconds: 0)

    private static let timeoutMs: Int64 = 3000
    private var world: World { cluster.world }

    /// One plain and one idempotent producer, and transactional ones of both protocols in turn.
    static func all(
        named prefix: String, transactional count: Int, targets: [RecordLedger], cluster: Cluster,
        pauseMs: Int
    ) -> [ModelProducer] {
        let transactional: [Kind] = (0..<count).map {
            $0.isMultiple(of: 2) ? .transactionalV1 : .transactionalV2
        }
        return ([.plain, .idempotent] + transactional).enumerated().map {
            ModelProducer($1, name: "\(prefix)-\($0)", targets: targets, cluster: cluster, pauseMs: pauseMs)
        }
    }

    init(_ kind: Kind, name: String, targets: [RecordLedger], cluster: Cluster, pauseMs: Int) {
        self.kind = kind
        self.targets = targets
        self.cluster = cluster
        transactionalID = kind == .plain || kind == .idempotent ? nil : name
        coordinator = CoordinatorConnection(.transaction, key: transactionalID)
        self.pauseMs = transactionalID == nil ? 2 * pauseMs : pauseMs
    }

    func act(as client: KafkaClient) {
        guard world.now >= idleUntil || client.isWellBehaved else { return }
        // Its sequence numbers mean nothing to a re-created topic.
        if pending?.target.isCertain == false
            || targets.contains(where: { $0.isCertain && $0.certainSince > startedAt })
        {
            restart()
        }
        guard let next = targets.filter(\.isCertain).randomElement(using: &world.workload) else { return }
        if kind != .plain, identity == nil { return initialize(client) }
        if kind != .plain, !client.isWellBehaved, world.workload.once(in: 40) {
            // Either leaves the transaction open, sometimes until it times out, or abandons it.
            if transaction != nil, world.workload.once(in: 3) { return restart() }
            return idleUntil = world.now.adding(milliseconds: Int64(world.random(300...3000)))
        }
        if transactionalID != nil, transaction == nil {
            transaction = Transaction(commits: !world.workload.once(in: 3), batchesLeft: world.random(1...4))
        }
        if let lastEnd, cluster.variesRequest(onceIn: 6) {
            return _ = coordinator.ask(lastEnd, version: 5, client) { _ in }
        }
        if let transaction, transaction.batchesLeft == 0 { return end(transaction, client) }
        let batch = pending ?? makeBatch(for: next)
        pending = batch
        if transaction?.partitions.contains(where: { $0 === batch.target }) == false {
            if kind == .transactionalV1 { return addPartition(batch.target, client) }
            transaction?.partitions.append(batch.target)
        }
        produce(batch, client)
    }

    private func restart() {
        (identity, sequences, pending, transaction, startedAt) = (nil, [:], nil, nil, world.now)
    }

    // MARK: - Batches

    private func makeBatch(for target: RecordLedger) -> PendingBatch {
        var builder = BatchBuilder(codec: Codec.allCases.randomElement(using: &world.workload)!)
        let count = world.random(1...4)
        if let identity {
            (builder.producerID, builder.producerEpoch) = identity
            (builder.baseSequence, builder.isTransactional) = (
                sequences[target.id] ?? 0, transaction != nil
            )
            sequences[target.id, default: 0] += Int32(count)
        }
        let didAppend = RecordFactory(log: target).append(count, to: &builder, in: transaction?.outcome)
        return PendingBatch(
            target: target, firstID: target.entries.count - count, bytes: builder.finish(scratch: scratch),
            didAppend: didAppend)
    }

    private func produce(_ batch: PendingBatch, _ client: KafkaClient) {
        let (name, index) = (batch.target.topicName, batch.target.partition)
        guard let leader = cluster.connectedLeader(of: batch.target.id, for: client) else { return }
        var request = ProduceRequest(
            topic: name, batches: [(index, batch.bytes)], transactionalID: transactionalID,
            timeoutMs: client.stickyRouting == nil ? 2000 : 30_000)
        cluster.kafka.onProduce?(leader)
        if kind == .plain {
            pending = nil
            batch.target.willSendOnce(batch.firstID)
            if cluster.variesRequest(onceIn: 3) { request.acks = 1 }
        }
        let isDurable: Bool = request.acks == -1
        let isDeposed =
            cluster.state(of: name, partition: index).map { .broker(Int($0.leader.value)) } != leader
        let (version, place) = (Int16(kind == .transactionalV1 ? 10 : 12), client.place)
        client.ask(request, version: version, at: leader, patienceMs: Self.timeoutMs) {
            [self, unowned client] response in
            guard let result = response.responses.first?.partitionResponses.first else { return }
            world.note(
                place, "produced",
                text: "\(batch.target.id) at \(result.baseOffset), error \(result.errorCode)")
            client.stickyRouting?.didReceive(result.errorCode, for: batch.target.id)
            // A deposed leader lacks the latest batches. Real clients do not return to one (KIP-320).
            if isDeposed, result.errorCode == ErrorCode.outOfOrderSequenceNumber.rawValue { return }
            guard batch.target.certainSince <= startedAt else { return }
            if kind == .plain, result.errorCode == ErrorCode.notEnoughReplicas.rawValue {
                world.check("Produce to \(batch.target.id)") { () throws(Violation) in
                    try batch.target.refuse(batch.firstID)
                }
            }
            if succeeded(result.errorCode, message: result.errorMessage), isDurable {
                acknowledged(batch, at: result.baseOffset)
            }
        }
    }

    private func acknowledged(_ batch: PendingBatch, at offset: Int64) {
        batch.didAppend(offset)
        pending = nil
        transaction?.batchesLeft -= 1
        if transaction == nil { succeededAt = world.now }
    }

    /// Handles an error code. Unless it ends the producer's epoch, the next action repeats the request.
    private func succeeded(_ code: Int16, message: String? = nil) -> Bool {
        let error = ErrorCode(rawValue: code) ?? .unknownServerError
        coordinator.didReceive(error)
        switch error {
        case .producerFenced, .invalidProducerEpoch, .invalidTxnState, .invalidProducerIdMapping,
            .transactionAbortable:
            restart()
        case .outOfOrderSequenceNumber, .corruptMessage, .invalidRecord, .invalidTimestamp:
            world.fail("valid batches are accepted", "the \(kind) producer got \(error): \(message ?? "")")
        default: break
        }
        return error == .none
    }

    // MARK: - The coordinator

    private func initialize(_ client: KafkaClient) {
        let request = InitProducerIdRequest(
            transactionalId: transactionalID, transactionTimeoutMs: Int32(world.random(transactionTimeoutsMs))
        )
        coordinator.ask(request, version: 4, client) { [self] response in
            if succeeded(response.errorCode) { identity = (response.producerId, response.producerEpoch) }
        }
    }

    private func addPartition(_ target: RecordLedger, _ client: KafkaClient) {
        guard let identity, let transactionalID else { return }
        let topic = AddPartitionsToTxnRequest.AddPartitionsToTxnTopic(
            name: target.topicName, partitions: [target.partition])
        var request = AddPartitionsToTxnRequest(
            v3AndBelowTransactionalId: transactionalID, v3AndBelowTopics: [topic])
        (request.v3AndBelowProducerId, request.v3AndBelowProducerEpoch) = identity
        coordinator.ask(request, version: 3, client) { [self] response in
            guard let result = response.resultsByTopicV3AndBelow.first?.resultsByPartition.first else {
                return
            }
            if succeeded(result.partitionErrorCode) { transaction?.partitions.append(target) }
        }
    }

    private func end(_ ending: Transaction, _ client: KafkaClient) {
        guard let identity, let transactionalID else { return }
        var request = EndTxnRequest(transactionalId: transactionalID, committed: ending.commits)
        (request.producerId, request.producerEpoch) = identity
        if ending.commits { ending.outcome.requestCommit() }
        let place = client.place
        coordinator.ask(request, version: kind == .transactionalV1 ? 3 : 5, client) { [self] response in
            world.note(
                place, ending.commits ? "committed" : "aborted",
                text: "\(identity), error \(response.errorCode)")
            guard succeeded(response.errorCode) else { return }
            do throws(Violation) {
                try ending.outcome.resolve(isCommitted: ending.commits, by: "EndTxn of \(identity)")
            } catch {
                world.fail(error.rule, error.details)
            }
            for target in ending.partitions { target.transactionEnded(isCommitted: ending.commits) }
            (transaction, succeededAt) = (nil, world.now)
            if kind == .transactionalV2, (response.producerId, response.producerEpoch) != identity {
                (self.identity, sequences) = ((response.producerId, response.producerEpoch), [:])
                lastEnd = request
            }
        }
    }
}
