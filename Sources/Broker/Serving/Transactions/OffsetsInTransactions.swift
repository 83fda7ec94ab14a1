import CommitLog
import Coordinators
import Groups
import Loops
import Messages
import Partitions
import Transactions
import Vocabulary

/// Producers whose transactions cover a partition of offsets, until its marker comes there.
struct OffsetProducers {
    private var known = [Int64: (epoch: Int16, isCovered: Bool)]()

    func isCovered(_ producer: CoordinatorRecord.Producer) -> Bool { known[producer.id].map { $0.isCovered && $0.epoch == producer.epoch } ?? false }

    /// Its coordinator is being asked.
    mutating func ask(_ producer: CoordinatorRecord.Producer) { known[producer.id] = (producer.epoch, false) }

    /// Its coordinator says so. What it said before a marker came is not said of the transaction at hand.
    mutating func cover(_ producer: CoordinatorRecord.Producer) {
        if known[producer.id]?.epoch == producer.epoch { known[producer.id]!.isCovered = true }
    }

    mutating func forget(_ producer: CoordinatorRecord.Producer) { if known[producer.id]?.epoch == producer.epoch { known[producer.id] = nil } }

    /// - Parameter hasOwnEpoch: the marker begins the next epoch: who has that already is of the next transaction.
    mutating func ended(_ id: Int64, epoch: Int16, hasOwnEpoch: Bool) {
        guard let last = known[id]?.epoch, last < epoch || last == epoch && !hasOwnEpoch else { return }
        known[id] = nil
    }
}

/// TxnOffsetCommit (28): what a consumer has read counts as soon as what was made of it does. Source: KIP-98, KIP-447, KIP-890.
extension DataLoop {
    func commit(_ message: TxnOffsetCommitRequest, _ request: CoordinatorRequest, _ shard: CoordinatorShard, _ machine: GroupShard) {
        let producer = CoordinatorRecord.Producer(id: message.producerId, epoch: message.producerEpoch)
        guard shard.producers.isCovered(producer) else { return askForCover(of: producer, message, request, shard) }
        let isFenced = try? shard.partition.withLog { log, _ in log.isFenced(producer.id, epoch: producer.epoch) }
        if isFenced ?? false { return refuse(request, .invalidProducerEpoch) }
        let answer = machine.commit(message, version: request.ticket.apiVersion)
        settle(shard)
        hold(request, answer, [(shard, message.groupId)])
    }

    private func askForCover(
        of producer: CoordinatorRecord.Producer, _ message: TxnOffsetCommitRequest, _ request: CoordinatorRequest, _ shard: CoordinatorShard
    ) {
        shard.producers.ask(producer)
        var offsets = AddPartitionsToTxnRequest.AddPartitionsToTxnTopic()
        (offsets.name, offsets.partitions) = (shard.partition.id.topic, [shard.key.partition])
        var addition = Addition(id: message.transactionalId, producerID: producer.id, epoch: producer.epoch, topics: [offsets])
        addition.verifyOnly = request.ticket.apiVersion < 5
        ask(AdditionQuestion(addition, for: .offsets(request, shard), now: now.instant))
    }

    func offsetsCovered(_ request: CoordinatorRequest, _ shard: CoordinatorShard, _ error: ErrorCode) {
        let message = request.message as! TxnOffsetCommitRequest
        let producer = CoordinatorRecord.Producer(id: message.producerId, epoch: message.producerEpoch)
        guard error == .none else {
            shard.producers.forget(producer)
            return refuse(request, TransactionErrors.told(error, passing: .coordinatorLoadInProgress))
        }
        shard.producers.cover(producer)
        coordinate(request)
    }
}
