import Messages
import Metadata
import Records
import Vocabulary

/// What an idempotent producer knows of itself.
struct ProducerState {
    /// A batch that may be there or not.
    struct Batch {
        let name: String
        let place: TopicIDPartition
        let sequence: Int32
        let records: [KeyedRecord]
        let bytes: [UInt8]
        var isUnderWay = false
    }
    /// Of the broker's giving.
    var id: Int64?
    var epoch: Int16 = -1
    /// The next batch's number, by partition.
    var next: [TopicIDPartition: Int32] = [:]
    /// All of one partition, in their order.
    var unacknowledged: [Batch] = []
    /// To whom those are sent that are under way.
    fileprivate var leader: HostID?
    /// One was refused, or it wants to do something else: nothing more is sent until all are answered.
    fileprivate var isDraining = false
    /// Their topics went away while a batch was on its way there.
    var abandoned: Set<TopicIDPartition> = []

    /// As Kafka's clients.
    private static let underWayMax = 5

    /// While others are under way.
    var maySendMore: Bool {
        leader != nil && !isDraining && unacknowledged.count { $0.isUnderWay } < Self.underWayMax
            && (unacknowledged.count < Self.underWayMax || unacknowledged.contains { !$0.isUnderWay })
    }

    mutating func lostAnswers() {
        for index in unacknowledged.indices { unacknowledged[index].isUnderWay = false }
        (leader, isDraining) = (nil, false)
    }

    fileprivate mutating func answered(_ sequence: Int32, _ code: ErrorCode) {
        let index = unacknowledged.firstIndex { $0.sequence == sequence }!
        if code == .none {
            unacknowledged.remove(at: index)
        } else {
            unacknowledged[index].isUnderWay = false
            isDraining = true
        }
        if !unacknowledged.contains(where: \.isUnderWay) { (leader, isDraining) = (nil, false) }
    }
}

/// Idempotent producing, one batch at a time or up to five: each is sent again, byte for byte, until it is acknowledged. However often, and whatever
/// became of the broker meanwhile, it is there once, and in its place (KIP-98).
extension KafkaClient {
    func produceIdempotently() {
        guard producer.id != nil else { return askForProducerID() }
        if producer.leader != nil, world.workload.once(in: 6) {
            producer.isDraining = true
            return
        }
        if let batch = producer.unacknowledged.first(where: { !$0.isUnderWay }) { return sendAgain(batch) }
        let target: Target
        if let last = producer.unacknowledged.last {
            guard let leader = producer.leader, isConnected(to: leader) else { return }
            target = Target(name: last.name, place: last.place, leader: leader)
        } else {
            guard let any = anyPartition(), !producer.abandoned.contains(any.place) else { return }
            target = any
        }
        let sequence = producer.next[target.place] ?? 0
        let (records, bytes) = newBatch(for: target.place) { builder in
            (builder.producerID, builder.producerEpoch, builder.baseSequence) = (producer.id!, producer.epoch, sequence)
        }
        producer.next[target.place] = sequence + Int32(records.count)
        let batch = ProducerState.Batch(name: target.name, place: target.place, sequence: sequence, records: records, bytes: bytes)
        if let last = producer.unacknowledged.last { workload.ledger(of: target.place).requireOrder(last.records[0], records[0]) }
        producer.unacknowledged.append(batch)
        send(batch, to: target)
    }

    private func askForProducerID() {
        guard isConnected(to: home) else { return }
        let request = InitProducerIdRequest(transactionalId: nil, transactionTimeoutMs: .max)
        ask(request, version: 4, at: home) { reply in
            guard reply.errorCode == 0 else { return }
            self.workload.hold(
                "producer ids are unique", client: self.number,
                self.workload.giveProducerID(reply.producerId))
            (self.producer.id, self.producer.epoch) = (reply.producerId, reply.producerEpoch)
        }
    }

    private func sendAgain(_ batch: ProducerState.Batch) {
        // Those behind it follow it.
        if let leader = producer.leader { return send(batch, to: Target(name: batch.name, place: batch.place, leader: leader)) }
        guard let topic = workload.topics[batch.name] else {
            _ = lookAround()
            return
        }
        guard topic.id == batch.place.topic else { return abandon(batch.place) }
        guard Int(batch.place.partition) < topic.leaders.count, let leader = topic.leaders[Int(batch.place.partition)].map(way)
        else {
            _ = lookAround()
            return
        }
        guard isConnected(to: leader) else { return }
        send(batch, to: Target(name: batch.name, place: batch.place, leader: leader))
    }

    private func send(_ batch: ProducerState.Batch, to target: Target) {
        let index = producer.unacknowledged.firstIndex { $0.sequence == batch.sequence }!
        // It is asked behind the others: that takes note of itself.
        send(batch.bytes, to: target) { answer in self.answered(batch, answer) }
        producer.unacknowledged[index].isUnderWay = true
        producer.leader = target.leader
    }

    private func answered(_ batch: ProducerState.Batch, _ answer: ProduceResponse.PartitionProduceResponse) {
        let code = ErrorCode(rawValue: answer.errorCode) ?? .unknownServerError
        producer.answered(batch.sequence, code)
        switch code {
        case .none: acknowledged(batch.records, at: answer.baseOffset, batch.place)
        case .outOfOrderSequenceNumber, .duplicateSequenceNumber, .unknownProducerId, .invalidProducerEpoch:
            workload.hold(
                Self.kept, client: number,
                "\(batch.place) refused batch \(batch.sequence) of producer \(producer.id!): \(code)")
        default: refused(answer.errorCode, batch.place)
        }
    }

    /// Nobody will ever know what became of its batches, and so no others may have their numbers.
    private func abandon(_ place: TopicIDPartition) {
        producer.unacknowledged = []
        producer.abandoned.insert(place)
    }
}
