import BrokerRuntime
import CommitLog
import CoordinatorRuntime
import HashTreeCollections
import Messages
import Metadata
import Partitions
import Records
import Replication
import Requests
import Vocabulary

/// WriteTxnMarkers (27): ends transactions in the partitions that this broker leads. Source: KIP-98, KIP-890.
final class WriteTxnMarkersHandler: APIHandler {
    typealias Request = WriteTxnMarkersRequest

    private static let timeoutMs: Int32 = 5000
    /// Per request, because each costs a write.
    private static let markersMax: Int = 10_000

    private let loop: LoopEnvironment
    private let writer: PartitionWriter
    private let offsets: any TransactionalOffsets

    init(loop: LoopEnvironment, writer: PartitionWriter, offsets: any TransactionalOffsets) {
        self.loop = loop
        self.writer = writer
        self.offsets = offsets
    }

    /// `route` checks the two permissions of which one is needed.
    static func accesses(of request: Request, version: Int16) -> [Access] { [] }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        // An administrator may abort a hanging transaction (KIP-1037).
        if let denied = router.denial(of: .clusterAction, unless: Access(.alter, .cluster)) {
            return Route(to: denied)
        }
        let targets = MarkerTarget.all(in: request)
        let destinations: [Destination] = targets.enumerated().map { position, target in
            if position >= markersMax { return .here }
            let name = TopicName.repaired(request.markers[target.marker].topics[target.topic].name)
            // The group coordinator must see its markers in log order, so they go to the shard's loop.
            return name == CoordinatorKind.group.topic
                ? router.coordinator(.group, partition: target.index)
                : router.leader(ofTopic: name, partition: target.index)
        }
        return Route(items: destinations, .toLeader(waitMs: timeoutMs)) { positions in
            part(of: request, positions.map { targets[$0] })
        } visitResults: { (response: inout Response, visit: (inout Int16) -> Void) in
            response.visitErrorCodes(visit)
        }
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        var response = Response()
        response.markers = request.markers.map { asked in
            var marker = Response.WritableTxnMarkerResult(producerId: asked.producerId)
            marker.topics = asked.topics.map { asked in
                var topic = Response.WritableTxnMarkerTopicResult(name: asked.name)
                topic.partitions = asked.partitionIndexes.map { index in
                    .init(partitionIndex: index, errorCode: error.rawValue)
                }
                return topic
            }
            return marker
        }
        return response
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        let pending = PendingMarkers(Self.errorResponse(to: request, .none, version: reply.version), reply)
        let epochMax = coordinatorEpochMax
        // Each partition gets one write.
        var partitions: [Partition] = []
        var markers: [ObjectIdentifier: [MarkerTarget]] = [:]
        for (count, target) in MarkerTarget.all(in: request).enumerated() {
            let marker = request.markers[target.marker]
            let name = marker.topics[target.topic].name
            if count >= Self.markersMax {
                pending.fail(target, .policyViolation)
            } else if marker.coordinatorEpoch > epochMax {
                // Either this broker's metadata lags, and the sender retries, or the epoch is invented, and the
                // marker would fence the real coordinator.
                pending.fail(target, .notCoordinator)
            } else if marker.producerId < 0 || marker.producerEpoch < 0 {
                pending.fail(target, .invalidRequest)
            } else if let partition = loop.topology.topic(named: TopicName.repaired(name))?.partition(
                target.index)
            {
                if markers[ObjectIdentifier(partition)] == nil { partitions.append(partition) }
                markers[ObjectIdentifier(partition), default: []].append(target)
            } else {
                pending.fail(target, loop.topology.error(forMissing: target.index, ofTopicNamed: name))
            }
        }
        for partition in partitions {
            let targets = markers[ObjectIdentifier(partition)]!
            guard let error = append(targets, of: request, to: partition, pending) else { continue }
            for target in targets { pending.fail(target, error) }
        }
        endAppend(of: pending)
    }

    private func endAppend(of pending: PendingMarkers) {
        pending.appendsLeft -= 1
        guard pending.commitWait.isWaiting else { return pending.commitWaitEnded() }
        writer.setTimeout(of: pending, milliseconds: Self.timeoutMs)
    }

    /// A coordinator's epoch is the leader epoch of its partition.
    private var coordinatorEpochMax: Int32 {
        let image = loop.topology.image
        guard let topic = image.topic(named: CoordinatorKind.transaction.topic) else { return 0 }
        return (0..<topic.partitionCount).reduce(0) {
            max($0, image.partition(topic.id, $1)?.leaderEpoch.value ?? 0)
        }
    }

    /// - Returns: the error for all targets, if the partition cannot be written.
    private func append(
        _ targets: [MarkerTarget], of request: Request, to partition: Partition,
        _ pending: PendingMarkers
    ) -> ErrorCode? {
        // Without enough replicas the commit wait would delay the request's other markers.
        let inSyncMin = loop.topology.topic(id: partition.topicID)?.config.minInSyncReplicas ?? 0
        if let refusal = partition.refusalToWrite(inSyncMin: inSyncMin) { return refusal.code }
        let holdsOffsets = partition.id.topic == CoordinatorKind.group.topic
        if holdsOffsets, !offsets.acceptsMarkers(on: partition) { return .coordinatorLoadInProgress }
        let markers = targets.map { request.markers[$0.marker] }
        let batches = markers.map(batch)
        var (isDone, applied) = (false, [(Offset?) -> Void]())
        pending.appendsLeft += 1
        // Alone, so that a timeout cancels the write: a late marker could end the producer's next transaction.
        let append = QueuedAppend(timeoutMs: Self.timeoutMs, isAlone: true) {
            batches
        } completion: { [unowned self] appended in
            isDone = true
            for (index, batch) in batches.enumerated() where holdsOffsets {
                let end = appended.failure == nil ? batch.end : nil
                if !applied.isEmpty {
                    applied[index](end)
                } else if let end {
                    offsets.apply(markers[index], to: partition)(end)
                }
            }
            awaitCommit(of: batches, targets, appended, on: partition, pending)
            endAppend(of: pending)
        }
        writer.append(append, to: partition)
        // The shard's next records follow the markers in the log, so it cannot wait for their outcome.
        if holdsOffsets, !isDone { applied = markers.map { offsets.apply($0, to: partition) } }
        return nil
    }

    private func awaitCommit(
        of batches: [OwnedBatch], _ targets: [MarkerTarget], _ appended: Partition.Appended,
        on partition: Partition, _ pending: PendingMarkers
    ) {
        for (target, batch) in zip(targets, batches) {
            if let failure = appended.failure {
                pending.fail(target, failure.code)
                continue
            }
            let end: Offset
            switch batch.item.outcome {
            case .appended(let base, _): end = base + 1
            // The original may not be committed yet.
            case .duplicate: end = max(0, partition.logEnd)
            case .refused(let error, _):
                pending.fail(target, error)
                continue
            case .unverified, .pending:
                invariantFailed("\(partition.id): a transaction marker has no append result")
            }
            if end <= appended.highWatermark { continue }
            writer.awaitCommit(of: appended, on: partition, upTo: end, pending, tag: pending.tag(for: target))
        }
    }

    private func batch(for marker: Request.WritableTxnMarker) -> OwnedBatch {
        let record = TransactionMarker(
            isCommit: marker.transactionResult, coordinatorEpoch: marker.coordinatorEpoch)
        let batch = record.batch(
            producerID: marker.producerId, producerEpoch: marker.producerEpoch, now: loop.turn.now.timestamp)
        return OwnedBatch(
            batch,
            transaction: .marker(record, hasOwnEpoch: marker.transactionVersion >= 2))
    }

    private static func part(of request: Request, _ targets: [MarkerTarget]) -> Request {
        var part = Request()
        var last: MarkerTarget?
        for target in targets {
            if target.marker != last?.marker {
                part.markers.append(request.markers[target.marker])
                part.markers[part.markers.count - 1].topics = []
            }
            part.addToLastMarker(
                TopicPartition(
                    topic: request.markers[target.marker].topics[target.topic].name, partition: target.index))
            last = target
        }
        return part
    }
}

extension WriteTxnMarkersHandler: AuditedHandler {
    static func changes(_ request: Request, _ response: Response, version: Int16) -> [AdminChange] {
        zip(request.markers, response.markers).flatMap { marker, results in
            let verb = marker.transactionResult ? "commit" : "abort"
            return results.topics.flatMap { topic in
                let name = topic.name
                return topic.partitions.map {
                    AdminChange(
                        Access(.alter, .cluster),
                        "\(verb) transaction of producer \(marker.producerId) in \(name)-\($0.partitionIndex)",
                        error: $0.errorCode)
                }
            }
        }
    }

    /// The markers of coordinators are not admin changes.
    static func isAudited(_ origin: RequestOrigin) -> Bool {
        if case .forwarded = origin.proof { return true }
        return origin.kind == .client
    }
}
