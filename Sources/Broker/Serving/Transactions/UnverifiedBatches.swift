import CommitLog
import Coordinators
import Loops
import Messages
import Metadata
import Partitions
import Records
import Transactions
import Vocabulary

/// Batches that would open a transaction in their partition, and wait until its coordinator has the partition in it: a transaction that its
/// coordinator does not know of there would never end. Source: KIP-890.
struct UnverifiedBatches {
    private struct Key: Hashable {
        let partition: ObjectIdentifier
        let producer: CoordinatorRecord.Producer
    }

    final class Batch {
        let bytes: UnsafeMutableRawBufferPointer
        let header: BatchHeader
        let pending: PendingProduce
        let result: Int

        init(_ item: AppendItem, _ pending: PendingProduce, _ result: Int) {
            bytes = .allocate(byteCount: item.bytes.count, alignment: 8)
            bytes.copyMemory(from: UnsafeRawBufferPointer(item.bytes))
            (header, self.pending, self.result) = (item.header, pending, result)
        }

        deinit { bytes.deallocate() }
    }

    /// Of one producer, for one partition, in their order.
    final class Run {
        let partition: Partition
        let producer: CoordinatorRecord.Producer
        let transactionalID: String
        /// The client leaves it to its partition's leader to add that.
        let adds: Bool
        /// Where the producer's last marker stood when its coordinator was asked.
        let since: Int64
        fileprivate(set) var batches: [Batch] = []

        fileprivate init(_ partition: Partition, _ producer: CoordinatorRecord.Producer, _ pending: PendingProduce, since: Int64) {
            (self.partition, self.producer, self.since) = (partition, producer, since)
            (transactionalID, adds) = (pending.transactionalID ?? "", pending.version >= 12)
        }
    }

    private var runs = [Key: Run]()
    private var unasked: [Run] = []

    var hasUnasked: Bool { !unasked.isEmpty }

    /// What comes behind one that waits, waits with it.
    mutating func add(_ batch: Batch, for partition: Partition, since: Int64) {
        let producer = CoordinatorRecord.Producer(id: batch.header.producerID, epoch: batch.header.producerEpoch)
        let key = Key(partition: ObjectIdentifier(partition), producer: producer)
        let run = runs[key] ?? Run(partition, producer, batch.pending, since: since)
        if runs.updateValue(run, forKey: key) == nil { unasked.append(run) }
        run.batches.append(batch)
    }

    mutating func end(_ run: Run) { runs[Key(partition: ObjectIdentifier(run.partition), producer: run.producer)] = nil }

    func holds(producer: Int64, epoch: Int16, of partition: Partition) -> Bool {
        !runs.isEmpty && runs[Key(partition: ObjectIdentifier(partition), producer: .init(id: producer, epoch: epoch))] != nil
    }

    mutating func takeUnasked() -> [Run] {
        defer { unasked = [] }
        return unasked
    }
}

extension DataLoop {
    /// `transaction.partition.verification.enable`
    var verifiesTransactions: Bool {
        if verificationSeen.version != topology.version {
            let configs = EffectiveConfigs(image: topology.image, broker: broker.config.nodeID, staticProperties: broker.config.properties)
            verificationSeen = (topology.version, configs.isOn("transaction.partition.verification.enable"))
        }
        return verificationSeen.isOn
    }

    func verify(_ item: AppendItem, _ pending: PendingProduce, _ result: Int, _ partition: Partition, since: Int64) {
        let batch = UnverifiedBatches.Batch(item, pending, result)
        pending.othersAwaited += 1
        pending.connection.bytesAtPeers += batch.bytes.count
        unverified.add(batch, for: partition, since: since)
    }

    /// One question for all partitions of a transaction that came up together.
    func askForUnverified() {
        guard unverified.hasUnasked else { return }
        struct Asked: Hashable {
            let id: ExactText
            let producer: CoordinatorRecord.Producer
            let adds: Bool
        }
        var order: [Asked] = []
        var runs = [Asked: [UnverifiedBatches.Run]]()
        for run in unverified.takeUnasked() {
            let asked = Asked(id: run.transactionalID.exact, producer: run.producer, adds: run.adds)
            if runs[asked] == nil { order.append(asked) }
            runs[asked, default: []].append(run)
        }
        for asked in order {
            let topics = Dictionary(grouping: runs[asked]!, by: \.partition.id.topic).sorted { $0.key < $1.key }.map { name, runs in
                var topic = AddPartitionsToTxnRequest.AddPartitionsToTxnTopic()
                (topic.name, topic.partitions) = (name, runs.map(\.partition.id.partition))
                return topic
            }
            var addition = Addition(id: asked.id.text, producerID: asked.producer.id, epoch: asked.producer.epoch, topics: topics)
            addition.verifyOnly = !asked.adds
            ask(AdditionQuestion(addition, for: .batches(runs[asked]!), now: now.instant))
        }
    }

    /// What the coordinator says of them.
    func verified(_ run: UnverifiedBatches.Run, _ error: ErrorCode) {
        unverified.end(run)
        if error == .none { append(run) } else { fail(run, error) }
        for batch in run.batches {
            batch.pending.othersAwaited -= 1
            batch.pending.connection.bytesAtPeers -= batch.bytes.count
            markDirty(batch.pending.connection)  // It may be read on.
        }
        // A request may have several batches in it.
        var last: PendingProduce?
        for batch in run.batches where batch.pending !== last {
            finish(batch.pending)
            last = batch.pending
        }
    }

    private func append(_ run: UnverifiedBatches.Run) {
        let transaction = run.adds ? AppendItem.Transaction.added(since: run.since) : .verified(since: run.since)
        var items = run.batches.map { AppendItem(bytes: $0.bytes, header: $0.header, transaction: transaction) }
        let awaits = run.batches.contains { $0.pending.acks == -1 }
        let appended = run.partition.append(&items, awaits: awaits, loop: id, now: now.timestamp)
        if let failure = appended.failure {
            if let error = failure.diskError { diskFailed(run.partition.disk, error) }
            let code = failure.code == .policyViolation ? codeOfFullDisk(run.partition) : failure.code
            for batch in run.batches { fail(batch.pending, batch.result, code, failure.message) }
            return wake(appended.wake, for: run.partition)
        }
        for (item, batch) in zip(items, run.batches) { note(item, batch.pending, batch.result, run.partition, appended) }
        carryOut(appended, on: run.partition, byteCount: items.reduce(0) { $0 + $1.bytes.count })
    }

    private func fail(_ run: UnverifiedBatches.Run, _ error: ErrorCode) {
        let passing = ErrorCode.notEnoughReplicas
        let told = TransactionErrors.told(error, passing: passing)
        for batch in run.batches {
            fail(batch.pending, batch.result, told, "The coordinator could not verify that \(run.partition.id) is part of the transaction: \(error.name)")
        }
    }
}
