import HashTreeCollections
import Loops
import Messages
import Metadata
import Partitions
import Transactions
import Vocabulary

/// A transaction whose end is committed, until all of its partitions have their markers.
final class MarkerDelivery {
    let shard: CoordinatorShard
    let ending: TransactionEnding
    /// Partitions without one.
    var left: Int

    init(_ shard: CoordinatorShard, _ ending: TransactionEnding) {
        (self.shard, self.ending) = (shard, ending)
        left = ending.partitions.reduce(0) { $0 + $1.value.count }
    }
}

/// A partition that is to get a marker.
struct MarkerPart {
    let delivery: MarkerDelivery
    let partition: TopicPartition
}

typealias MarkerQueues = PeerBatches<MarkerPart>

/// How markers come from a transaction's coordinator to its partitions: by a request to each leader, for all transactions that have ended
/// meanwhile.
extension DataLoop {
    private static let markersMax = 2000
    private static let markersAgainMs: Int64 = 50

    func releaseEndings(of shard: CoordinatorShard, upTo highWatermark: Offset) {
        let count = shard.endings.firstIndex { $0.after > highWatermark } ?? shard.endings.count
        if count == 0 { return }
        let ready = shard.endings.prefix(count)
        shard.endings.removeFirst(count)
        send(
            ready.flatMap { _, ending in
                let delivery = MarkerDelivery(shard, ending)
                return ending.partitions.sorted { $0.key < $1.key }.flatMap { topic, partitions in
                    partitions.map { MarkerPart(delivery: delivery, partition: TopicPartition(topic: topic.text, partition: $0)) }
                }
            })
    }

    /// To the leaders that there are now. Nothing is answered before this returns.
    func send(_ parts: [MarkerPart]) {
        let own = broker.config.nodeID
        var leaderless: [MarkerPart] = []
        for part in parts where shards.isCurrent(part.delivery.shard) {
            // Of a topic that is gone, any broker says so.
            let leader = state(of: part.partition)?.leader ?? own
            if leader == .none { leaderless.append(part) } else { markers.add(part, for: leader) }
        }
        if !leaderless.isEmpty { sendLater(leaderless) }
        for (broker, parts) in markers.takeReady(atMost: Self.markersMax) {
            if broker == own { askHere(.markers(broker, parts), request(for: parts)) } else { ask(broker, .markers(broker, parts), request(for: parts)) }
        }
    }

    private func state(of partition: TopicPartition) -> PartitionState? {
        topology.image.topic(named: partition.topic).flatMap { topology.image.partition($0.id, partition.partition) }
    }

    private func sendLater(_ parts: [MarkerPart]) { _ = timers.set(now.instant.adding(milliseconds: Self.markersAgainMs), .markersAgain(parts)) }

    private func request(for parts: [MarkerPart]) -> WriteTxnMarkersRequest {
        var request = WriteTxnMarkersRequest()
        // Those of one transaction stand together.
        var last: MarkerDelivery?
        for part in parts {
            if last !== part.delivery {
                last = part.delivery
                let ending = part.delivery.ending
                var marker = WriteTxnMarkersRequest.WritableTxnMarker()
                (marker.producerId, marker.producerEpoch, marker.transactionResult) = (ending.producerID, ending.epoch, ending.isCommit)
                marker.coordinatorEpoch = part.delivery.shard.epoch.value
                marker.transactionVersion = ending.hasOwnEpoch ? 2 : 0
                request.markers.append(marker)
            }
            let marker = request.markers.count - 1
            if request.markers[marker].topics.last?.name != part.partition.topic {
                var topic = WriteTxnMarkersRequest.WritableTxnMarkerTopic()
                topic.name = part.partition.topic
                request.markers[marker].topics.append(topic)
            }
            request.markers[marker].topics[request.markers[marker].topics.count - 1].partitionIndexes.append(part.partition.partition)
        }
        return request
    }

    /// - Parameter answer: nil: there is none.
    func markersAnswered(by broker: BrokerID, _ parts: [MarkerPart], _ answer: WriteTxnMarkersResponse?) {
        markers.answered(broker)
        // As asked.
        let codes = (answer?.markers ?? []).flatMap { $0.topics.flatMap { $0.partitions.map(\.errorCode) } }
        var again: [MarkerPart] = []
        for (index, part) in parts.enumerated() {
            switch codes.count == parts.count ? ErrorCode(rawValue: codes[index]) ?? .unknownServerError : .networkException {
            case .none: delivered(part)
            // With the topic all of its records are gone.
            case .unknownTopicOrPartition where state(of: part.partition) == nil: delivered(part)
            // Another coordinator has taken over, and sends its own.
            case .transactionCoordinatorFenced: break
            case .invalidProducerEpoch:
                log(
                    .warning, "A partition rejected a transaction marker because it has a newer producer epoch.",
                    [
                        ("topic", part.partition.topic), ("partition", String(part.partition.partition)),
                        ("producer.id", String(part.delivery.ending.producerID)),
                    ])
                delivered(part)
            default: again.append(part)
            }
        }
        if !again.isEmpty { sendLater(again) }
        send([])
    }

    private func delivered(_ part: MarkerPart) {
        let delivery = part.delivery
        delivery.left -= 1
        guard delivery.left == 0, shards.isCurrent(delivery.shard), let machine = delivery.shard.transactions else { return }
        machine.turn(to: now)
        machine.markersWritten(delivery.ending)
        settle(delivery.shard)
    }
}
