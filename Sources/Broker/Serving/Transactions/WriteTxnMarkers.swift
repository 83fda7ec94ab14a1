import CommitLog
import Coordinators
import HashTreeCollections
import Loops
import Messages
import Metadata
import Partitions
import Records
import Vocabulary

/// A request for markers on its way: answered once all are committed, or refused.
final class MarkerWriting {
    struct Place {
        let marker: Int
        let topic: Int
        let partition: Int
    }

    let request: CoordinatorRequest
    var answer = WriteTxnMarkersResponse()
    /// Places in the loop's `markerWaits`; nil: it is over.
    fileprivate var waits: [(place: WaitLists<MarkerWait>.Place, at: Place)?] = []
    fileprivate var waitCount = 0
    /// All partitions were written to.
    fileprivate var isWritten = false
    var timer: TimerWheel<DataLoop.Timer>.Handle = .none

    fileprivate init(_ request: CoordinatorRequest) { self.request = request }

    fileprivate func fail(_ place: Place, _ error: ErrorCode) { answer.markers[place.marker].topics[place.topic].partitions[place.partition].errorCode = error.rawValue }
}

struct MarkerWait {
    let writing: MarkerWriting
    let at: MarkerWriting.Place
    /// Its place in the request's list.
    let index: Int
    let required: Offset
    /// How often the log had been cut when it was written.
    let cuts: Int
}

/// WriteTxnMarkers (27): ends transactions in partitions that this broker leads. Source: KIP-98, KIP-890.
extension DataLoop {
    private static let markersTimeoutMs: Int64 = 5000
    /// Of one request: each costs a write.
    private static let markersWrittenMax = 10_000

    private struct Marker {
        let place: MarkerWriting.Place
        let asked: WriteTxnMarkersRequest.WritableTxnMarker
        var record: TransactionMarker { TransactionMarker(isCommit: asked.transactionResult, coordinatorEpoch: asked.coordinatorEpoch) }
    }

    func writeMarkers(_ message: WriteTxnMarkersRequest, _ request: CoordinatorRequest) {
        let writing = MarkerWriting(request)
        let epochMax = coordinatorEpochMax
        // All that one partition gets is written at once.
        var order: [Partition] = []
        var wanted = [ObjectIdentifier: [Marker]]()
        var count = 0
        for (markerIndex, asked) in message.markers.enumerated() {
            var marker = WriteTxnMarkersResponse.WritableTxnMarkerResult()
            marker.producerId = asked.producerId
            for (topicIndex, askedTopic) in asked.topics.enumerated() {
                let known = topology.topic(named: TopicName.repaired(askedTopic.name))
                var topic = WriteTxnMarkersResponse.WritableTxnMarkerTopicResult()
                topic.name = askedTopic.name
                for (partitionIndex, index) in askedTopic.partitionIndexes.enumerated() {
                    var one = WriteTxnMarkersResponse.WritableTxnMarkerPartitionResult()
                    one.partitionIndex = index
                    count += 1
                    let partition = known?.partition(index)
                    if count > Self.markersWrittenMax {
                        one.errorCode = ErrorCode.policyViolation.rawValue
                    } else if asked.coordinatorEpoch > epochMax {
                        // This broker is behind, and is sent it again; or nobody coordinates with that epoch, and the marker would fence who does.
                        one.errorCode = ErrorCode.notCoordinator.rawValue
                    } else if asked.producerId < 0 || asked.producerEpoch < 0 {
                        one.errorCode = ErrorCode.invalidRequest.rawValue
                    } else if let partition {
                        if wanted[ObjectIdentifier(partition)] == nil { order.append(partition) }
                        let place = MarkerWriting.Place(marker: markerIndex, topic: topicIndex, partition: partitionIndex)
                        wanted[ObjectIdentifier(partition), default: []].append(Marker(place: place, asked: asked))
                    } else {
                        one.errorCode = topology.error(forMissing: index, ofTopicNamed: askedTopic.name).rawValue
                    }
                    topic.partitions.append(one)
                }
                marker.topics.append(topic)
            }
            writing.answer.markers.append(marker)
        }
        for partition in order { write(wanted[ObjectIdentifier(partition)]!, to: partition, writing) }
        writing.isWritten = true
        if writing.waitCount == 0 { return answerNow(request, writing.answer) }
        writing.timer = timers.set(now.instant.adding(milliseconds: Self.markersTimeoutMs), .markersTimeout(writing))
    }

    /// A coordinator's epoch is that in which it leads its partition.
    private var coordinatorEpochMax: Int32 {
        guard let topic = topology.image.topic(named: TopicName.transactionState) else { return 0 }
        return (0..<topic.partitionCount).compactMap { topology.image.partition(topic.id, $0)?.leaderEpoch.value }.max() ?? 0
    }

    private func write(_ markers: [Marker], to partition: Partition, _ writing: MarkerWriting) {
        // It would wait to be committed, and all others of the request with it.
        if let refusal = partition.refusalToWrite(inSyncMin: topology.topic(id: partition.topicID)?.config.minInSyncReplicas ?? 0) {
            for marker in markers { writing.fail(marker.place, refusal.code) }
            return
        }
        var shard: CoordinatorShard?
        if partition.id.topic == TopicName.consumerOffsets, partition.isLed {
            // The groups whose offsets are in these transactions must hear of it: while they are loaded they would not.
            shard = currentShard(.groups, of: partition)
            guard shard?.machine != nil else {
                for marker in markers { writing.fail(marker.place, .coordinatorLoadInProgress) }
                return
            }
        }
        let batches = markers.map { $0.record.batch(producerID: $0.asked.producerId, producerEpoch: $0.asked.producerEpoch, now: now.timestamp) }
        let bytes = UnsafeMutableRawBufferPointer.allocate(byteCount: batches.reduce(0) { $0 + $1.count }, alignment: 8)
        defer { bytes.deallocate() }
        var items: [AppendItem] = []
        var at = 0
        for (marker, batch) in zip(markers, batches) {
            let place = UnsafeMutableRawBufferPointer(rebasing: bytes[at..<at + batch.count])
            place.copyBytes(from: batch)
            at += batch.count
            guard let header = try? BatchHeader(place.bytes, at: 0) else { invariantFailed("a locally built transaction marker has no valid header") }
            items.append(
                AppendItem(bytes: place, header: header, transaction: .marker(marker.record, hasOwnEpoch: marker.asked.transactionVersion >= 2)))
        }
        let appended = partition.append(&items, awaits: true, loop: id, now: now.timestamp)
        if let failure = appended.failure {
            if let error = failure.diskError { diskFailed(partition.disk, error) }
            for marker in markers { writing.fail(marker.place, failure.code) }
            return wake(appended.wake, for: partition)
        }
        for (marker, item) in zip(markers, items) {
            var required: Offset
            switch item.outcome {
            case .appended(let base, _):
                required = base + 1
                if let shard, let machine = shard.machine {
                    shard.grew(to: required, about: nil)
                    machine.turn(to: now)
                    machine.replayEnd(of: marker.asked.producerId, isCommit: marker.asked.transactionResult)
                    shard.producers.ended(marker.asked.producerId, epoch: marker.asked.producerEpoch, hasOwnEpoch: marker.asked.transactionVersion >= 2)
                }
            // It may not be committed yet.
            case .duplicate: required = max(0, partition.logEnd)
            case .refused(let error, _):
                writing.fail(marker.place, error)
                continue
            case .unverified, .pending: invariantFailed("\(partition.id): a transaction marker has no append result")
            }
            if required <= appended.highWatermark { continue }
            let wait = MarkerWait(writing: writing, at: marker.place, index: writing.waits.count, required: required, cuts: appended.cuts)
            writing.waits.append((markerWaits.add(wait, for: partition), marker.place))
            writing.waitCount += 1
        }
        carryOut(appended, on: partition, byteCount: bytes.count)
    }

    func markersCommitted(_ partition: Partition, _ committed: Partition.Committed) {
        for (_, wait) in markerWaits.removeAll(for: partition, while: { $0.required <= committed.highWatermark || $0.cuts != committed.cuts }) {
            // Another led meanwhile, and may not have it.
            if wait.cuts != committed.cuts { wait.writing.fail(wait.at, .notLeaderOrFollower) }
            end(wait)
        }
    }

    func failMarkers(_ partition: Partition, _ error: ErrorCode) {
        for (_, wait) in markerWaits.removeAll(for: partition) {
            wait.writing.fail(wait.at, error)
            end(wait)
        }
    }

    private func end(_ wait: MarkerWait) {
        let writing = wait.writing
        writing.waits[wait.index] = nil
        writing.waitCount -= 1
        guard writing.waitCount == 0, writing.isWritten else { return }
        timers.cancel(writing.timer)
        writing.timer = .none
        answerNow(writing.request, writing.answer)
    }

    func markersTimedOut(_ writing: MarkerWriting) {
        if writing.waitCount == 0 { return }
        for case let wait? in writing.waits {
            markerWaits.remove(wait.place)
            writing.fail(wait.at, .requestTimedOut)
        }
        (writing.waits, writing.waitCount) = ([], 0)
        answerNow(writing.request, writing.answer)
    }
}
