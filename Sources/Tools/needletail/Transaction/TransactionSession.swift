import Admin
import Client
import ClientRuntime
import CommandSupport
import Messages
import Vocabulary

func transactionProblem(_ id: String, _ code: ErrorCode) -> String {
    switch code {
    case .transactionalIdNotFound: "transactional id \(id) does not exist; run 'needletail transaction list' to list the ids"
    default: "transactional id \(id): \(brokerProblem(code, nil))"
    }
}

/// Open in a partition, and unknown to the coordinator that would have to end it.
struct HangingTransaction {
    let place: TopicPartition
    let startOffset: Int64
    let producerID: Int64
    let producerEpoch: Int16
    let silentMs: Int64
}

/// Questions about transactions, each to the broker that coordinates them, or to the partitions' leaders.
final class TransactionSession {
    let session: AdminSession
    /// The partitions that `hanging` could not search, because they have no leader.
    private(set) var unsearched: [TopicPartition] = []

    init(_ connection: ConnectionOptions) throws { session = try AdminSession(connection, acceptsStaleMetadata: false) }

    func list(states: [String] = [], producers: [Int64] = [], pattern: String? = nil) throws -> [TransactionOperations.Listed] {
        let names = ["Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort"]
        let states = states.map { state in names.first { $0.lowercased() == state.lowercased() } ?? state }
        try session.refresh()
        do {
            return try TransactionOperations(session).list(states: states, producers: producers, pattern: pattern)
        } catch let error as TransactionOperations.UnknownStateError {
            throw Failure.failed("unknown state \(error.state); use one of \(names.joined(separator: ", "))")
        } catch let error as ResourceError where error.code == .policyViolation {
            throw Failure.failed("\(error.resource) has too many transactional ids for one response; filter them with --pattern or --state")
        }
    }

    func describe(_ id: String) throws -> DescribeTransactionsResponse.TransactionState {
        guard let found = try TransactionOperations(session).describe([id]).first else { throw Failure.failed("the broker's response does not include \(id)") }
        return found
    }

    /// By taking over its id: as a producer that begins anew.
    func abort(_ id: String) throws {
        let known = try describe(id)
        if known.errorCode != 0 { throw Failure.failed(transactionProblem(id, .of(known.errorCode))) }
        if known.transactionState == "PrepareCommit" {
            throw Failure.failed("the transaction of \(id) is committing, and can no longer be aborted; its producer was not fenced")
        }
        guard known.transactionState == "Ongoing" || known.transactionState.hasPrefix("Prepare") else {
            throw Failure.failed("\(id) has no open transaction; its producer was not fenced")
        }
        let request = InitProducerIdRequest(
            transactionalId: id, transactionTimeoutMs: known.transactionTimeoutMs)
        let response = try session.call(request, to: .transaction(id.exact), versionMax: 5)
        if response.errorCode != 0 { throw Failure.failed(transactionProblem(id, .of(response.errorCode))) }
    }

    // MARK: - In partitions

    private typealias Producer = DescribeProducersResponse.ProducerState

    /// Producers that have a transaction open there.
    private func open(in places: [TopicPartition], of leader: BrokerID) throws -> [(TopicPartition, Producer)] {
        let request = DescribeProducersRequest(
            topics: places.byTopic.map { name, places in
                .init(name: name, partitionIndexes: places.map(\.partition))
            })
        let topics = try session.call(request, to: .broker(leader)).topics
        for topic in topics {
            guard let denial = topic.partitions.lazy.map({ ErrorCode.of($0.errorCode) }).first(where: \.isAuthorizationFailure) else { continue }
            throw Failure.failed("topic \(topic.name): \(brokerProblem(denial, nil, needs: "read on the topic"))")
        }
        return topics.flatMap { topic in
            topic.partitions.flatMap { part in
                part.activeProducers.filter { $0.currentTxnStartOffset >= 0 }.map { (TopicPartition(topic: topic.name, partition: part.partitionIndex), $0) }
            }
        }
    }

    /// - Parameter topics: nil: all.
    func hanging(in topics: [String]?, silentForMs: Int64) throws -> [HangingTransaction] {
        let view = try session.refresh(topics: topics)
        var byLeader: [BrokerID: [TopicPartition]] = [:]
        for (name, topic) in view.sortedTopics where topics?.contains(where: { $0.exact == name.exact }) ?? true {
            if topic.error.isAuthorizationFailure || topic.error == .unknownTopicOrPartition {
                throw Failure.failed(topicProblem(name, topic.error, nil))
            }
            for (index, partition) in topic.partitions.enumerated() {
                byLeader[partition.leader, default: []].append(TopicPartition(topic: name, partition: Int32(index)))
            }
        }
        unsearched = byLeader.removeValue(forKey: .none) ?? []
        let now = wallClock().milliseconds
        var suspects: [HangingTransaction] = []
        for (leader, places) in byLeader.sorted(by: { $0.key < $1.key }) {
            for (place, producer) in try open(in: places.sorted(), of: leader) where now - producer.lastTimestamp >= silentForMs {
                suspects.append(
                    HangingTransaction(
                        place: place, startOffset: producer.currentTxnStartOffset, producerID: producer.producerId,
                        producerEpoch: Int16(clamping: producer.producerEpoch), silentMs: now - producer.lastTimestamp))
            }
        }
        if suspects.isEmpty { return [] }
        var owners: [Int64: Set<TopicPartition>] = [:]
        for one in try list(producers: Set(suspects.map(\.producerID)).sorted()) {
            let covered = Set(try describe(one.id).topics.flatMap { topic in topic.partitions.map { TopicPartition(topic: topic.topic, partition: $0) } })
            owners[one.producerID, default: []].formUnion(covered)
        }
        return suspects.filter { !(owners[$0.producerID]?.contains($0.place) ?? false) }.sorted { ($0.place, $0.startOffset) < ($1.place, $1.startOffset) }
    }

    /// Has the partition's leader end it, which no coordinator will.
    func abort(at place: TopicPartition, startOffset: Int64) throws {
        let view = try session.refresh(topics: [place.topic])
        if let error = view.topics[place.topic]?.error, error.isAuthorizationFailure { throw Failure.failed(topicProblem(place.topic, error, nil)) }
        guard let leader = view[place]?.leader, leader != .none else { throw Failure.failed("\(place) does not exist or has no leader") }
        guard let producer = try open(in: [place], of: leader).first(where: { $0.1.currentTxnStartOffset == startOffset })?.1 else {
            throw Failure.failed("\(place) has no open transaction that begins at offset \(startOffset)")
        }
        // Its coordinator could still commit the rest of it.
        for owner in try list(producers: [producer.producerId])
        where try describe(owner.id).topics.contains(where: { $0.topic == place.topic && $0.partitions.contains(place.partition) }) {
            throw Failure.failed(
                "that transaction is not hanging, and aborting it in one partition would leave a part of it; "
                    + "run 'needletail transaction abort \(Escape.shellWord(owner.id))'")
        }
        let topic = WriteTxnMarkersRequest.WritableTxnMarkerTopic(
            name: place.topic, partitionIndexes: [place.partition])
        let marker = WriteTxnMarkersRequest.WritableTxnMarker(
            producerId: producer.producerId, producerEpoch: Int16(clamping: producer.producerEpoch),
            topics: [topic], coordinatorEpoch: max(0, producer.coordinatorEpoch))
        let response = try session.call(WriteTxnMarkersRequest(markers: [marker]), to: .broker(leader))
        let error = ErrorCode.of(response.markers.first?.topics.first?.partitions.first?.errorCode ?? 0)
        if error != .none { throw Failure.failed("\(place): \(brokerProblem(error, nil))") }
    }
}
