import Coordinators
import HashTreeCollections
import Loops
import Messages
import Metadata
import Partitions
import Transactions
import Vocabulary
import Wire

/// Several transactions that one request names, each with a coordinator's shard of its own.
final class AdditionBatch {
    var results: [AddPartitionsToTxnResponse.AddPartitionsToTxnResult]
    var shards: [CoordinatorShard] = []
    private var left: Int
    private var hasFailed = false

    init(count: Int) {
        results = Array(repeating: .init(), count: count)
        left = count
    }

    /// - Returns: whether all are there.
    func set(_ result: AddPartitionsToTxnResponse.AddPartitionsToTxnResult, at index: Int) -> Bool {
        results[index] = result
        left -= 1
        return left == 0 && !hasFailed
    }

    /// - Returns: whether that is news.
    func fail() -> Bool {
        defer { hasFailed = true }
        return !hasFailed
    }
}

/// Requests about transactions, on the loop that coordinates them.
extension DataLoop {
    /// - Returns: false: the request is about groups.
    func coordinateTransactions(_ request: CoordinatorRequest) -> Bool {
        switch ApiKey(rawValue: request.ticket.apiKey) {
        case .initProducerId:
            let message = request.message as! InitProducerIdRequest
            ask(message.transactionalId ?? "", request) { $0.begin(message, $1) }
        case .endTxn:
            let message = request.message as! EndTxnRequest
            ask(message.transactionalId, request) { $0.end(message, $1) }
        case .addPartitionsToTxn: add(request.message as! AddPartitionsToTxnRequest, request)
        case .addOffsetsToTxn:
            let message = request.message as! AddOffsetsToTxnRequest
            guard let topic = topology.topic(named: TopicName.consumerOffsets) else {
                // Nobody has looked for a group yet: the client asks again.
                emit(.post(.control(.topicWanted(TopicName.consumerOffsets))))
                refuse(request, .coordinatorNotAvailable)
                return true
            }
            var offsets = AddPartitionsToTxnRequest.AddPartitionsToTxnTopic()
            offsets.name = topic.name
            offsets.partitions = [CoordinatorShards.partition(of: message.groupId, count: Int32(topic.partitions.count))]
            let addition = Addition(id: message.transactionalId, producerID: message.producerId, epoch: message.producerEpoch, topics: [offsets])
            ask(addition.id, request) { $0.add(addition, $1) }
        case .writeTxnMarkers: writeMarkers(request.message as! WriteTxnMarkersRequest, request)
        case .describeTransactions: describe(request.message as! DescribeTransactionsRequest, request)
        case .listTransactions: list(request.message as! ListTransactionsRequest, request)
        default: return false
        }
        return true
    }

    private func transactionShard(of id: String, writes: Bool) -> Result<(CoordinatorShard, TransactionShard), ErrorCode> {
        shard(.transactions, of: id, writes: writes).map { shard in
            let machine = shard.transactions!
            if machine.image.lastOffset != topology.image.lastOffset { machine.image = topology.image }
            return (shard, machine)
        }
    }

    private func ask(_ id: String, _ request: CoordinatorRequest, _ body: (TransactionShard, Caller) -> Void) {
        // Its coordinator would be anyone.
        if id.isEmpty { return refuse(request, .invalidRequest) }
        switch transactionShard(of: id, writes: true) {
        case .failure(let error): turnAway(request, error, .transactions, of: id)
        case .success((let shard, let machine)):
            body(machine, shards.caller(request, of: shard))
            settle(shard)
        }
    }

    private func add(_ message: AddPartitionsToTxnRequest, _ request: CoordinatorRequest) {
        let version = request.ticket.apiVersion
        guard version >= 4 else {
            let addition = Addition(message)
            return ask(addition.id, request) { $0.add(addition, $1) }
        }
        if message.transactions.isEmpty { return answerNow(request, AddPartitionsToTxnResponse()) }
        let batch = AdditionBatch(count: message.transactions.count)
        var touched = [CoordinatorShard.Key: CoordinatorShard]()
        for (index, asked) in message.transactions.enumerated() {
            var addition = Addition(asked, version: version)
            // Nor are others to wait that another broker asks about.
            addition.mayWait = request.ticket.isOwn
            switch transactionShard(of: addition.id, writes: true) {
            case .failure(let error):
                if batch.set(addition.answer(error).resultsByTransaction[0], at: index) { finish(batch, request) }
            case .success((let shard, let machine)):
                touched[shard.key] = shard
                machine.add(addition, shards.caller(request, of: shard, part: (batch, index)))
            }
        }
        for shard in touched.values.sorted(by: { $0.key < $1.key }) { settle(shard) }
    }

    private func finish(_ batch: AdditionBatch, _ request: CoordinatorRequest) {
        var answer = AddPartitionsToTxnResponse()
        answer.resultsByTransaction = batch.results
        hold(request, answer, batch.shards.map { ($0, nil) })
    }

    /// A machine has answered a request, or its part of one.
    func answered(_ waiting: CoordinatorShards.Waiting, _ message: any Message, _ shard: CoordinatorShard) {
        let request = waiting.request
        // No producer id is left: some come in a moment.
        if (message as? InitProducerIdResponse)?.errorCode == ErrorCode.coordinatorLoadInProgress.rawValue, producerIDs.count == 0, awaitLoad(request, for: .any) { return }
        guard let added = message as? AddPartitionsToTxnResponse else { return hold(request, message, [(shard, GroupErrors.group(of: request.message))]) }
        if let (batch, index) = waiting.part {
            batch.shards.append(shard)
            if batch.set(added.resultsByTransaction[0], at: index) { finish(batch, request) }
        } else if request.message is AddOffsetsToTxnRequest {
            var answer = AddOffsetsToTxnResponse()
            answer.errorCode = added.resultsByTransaction[0].topicResults[0].resultsByPartition[0].partitionErrorCode
            hold(request, answer, [(shard, nil)])
        } else {
            hold(request, TransactionErrors.byTopic(added), [(shard, nil)])
        }
    }

    /// What a shard of transactions wants besides records and answers.
    func settle(_ machine: TransactionShard, of shard: CoordinatorShard) {
        wantProducerIDs()
        if machine.takeRefusedForMemory(), let count = transactionsRefused.occurred(at: now.instant) {
            log(.warning, "Memory limit for transactional ids reached; producers retry until idle ids expire.", [
                ("requests", String(count)), ("bytes", String(transactionMemory.bytes)), ("setting", "transactional.id.expiration.ms"),
            ])
        }
        let decided = machine.takeDecided()
        counters.transactionsCommitted += decided.commits
        counters.transactionsAborted += decided.aborts
        let endings = machine.takeEndings()
        if endings.isEmpty { return }
        shard.endings += endings.map { (shard.end, $0) }
        awaitCommit(of: shard, upTo: shard.end)
    }

    private static let producerIDsMin = 200

    private func wantProducerIDs() {
        guard producerIDs.count < Self.producerIDsMin, !isAskingForProducerIDs else { return }
        isAskingForProducerIDs = true
        emit(.post(.control(.producerIDsWanted(id))))
    }

    func producerIDsCame(_ ids: Range<Int64>) {
        isAskingForProducerIDs = false
        // Those that are left of the last block are never used: there are enough.
        guard !ids.isEmpty else { return }
        producerIDs.refill(ids)
        resumeLoadWaits(for: .any)
    }

    func transactionSettings() -> TransactionSettings {
        let configs = EffectiveConfigs(image: topology.image, broker: broker.config.nodeID, staticProperties: broker.config.properties)
        func number(_ name: String) -> Int64? { configs.broker(name).value.flatMap { Int64(ConfigDefinition.trimmed($0)) } }
        var settings = TransactionSettings()
        if let ms = number("transaction.max.timeout.ms") { settings.timeoutMaxMs = Int32(clamping: ms) }
        if let ms = number("transactional.id.expiration.ms") { settings.expirationMs = ms }
        return settings
    }

    // MARK: - What operators ask

    private func describe(_ message: DescribeTransactionsRequest, _ request: CoordinatorRequest) {
        var touched: [Rest] = []
        var known: Set<ExactText> = []
        var answer = DescribeTransactionsResponse()
        answer.transactionStates = message.transactionalIds.filter { known.insert($0.exact).inserted }.map { id in
            if id.isEmpty { return .init(id, .invalidRequest) }
            switch transactionShard(of: id, writes: false) {
            case .failure(let error): return .init(id, error)
            case .success((let shard, let machine)):
                touched.append((shard, id))
                return machine.describe(id)
            }
        }
        hold(request, answer, touched)
    }

    /// Those that are coordinated here; clients ask every broker.
    private func list(_ message: ListTransactionsRequest, _ request: CoordinatorRequest) {
        let loaded = loadedShards(.transactions)
        guard loaded.areAll else {
            if !awaitLoad(request, for: .any) { refuse(request, .coordinatorLoadInProgress) }
            return
        }
        do throws(NamePattern.Problem) {
            let filter = try TransactionFilter(message, now: now.timestamp)
            emit(.work(WorkRequest(TransactionListing(request, filter, loaded.shards), for: nil, loop: id)))
        } catch {
            refuse(request, .invalidRegularExpression)
        }
    }

    func listed(_ listing: TransactionListing) { hold(listing.request, listing.answer, listing.shards.map { ($0, nil) }) }
}

/// Looks through all transactional ids of a broker, which can be a million, in the pool.
final class TransactionListing: Work, @unchecked Sendable {
    let request: CoordinatorRequest
    let shards: [CoordinatorShard]
    private(set) var answer = ListTransactionsResponse()
    private let filter: TransactionFilter
    private var sources: [TreeDictionary<ExactText, Transaction>.Iterator]

    private static let idsAtOnce = 1000

    init(_ request: CoordinatorRequest, _ filter: TransactionFilter, _ shards: [CoordinatorShard]) {
        (self.request, self.filter, self.shards) = (request, filter, shards)
        sources = shards.compactMap { $0.transactions?.transactions.makeIterator() }
        answer.unknownStateFilters = filter.unknownStates
    }

    func step() -> Bool {
        for _ in 0..<Self.idsAtOnce {
            guard !sources.isEmpty else {
                answer.transactionStates.sort { $0.transactionalId.exact < $1.transactionalId.exact }
                return false
            }
            guard let (id, transaction) = sources[sources.count - 1].next() else {
                sources.removeLast()
                continue
            }
            guard filter.wants(id.text, transaction) else { continue }
            var one = ListTransactionsResponse.TransactionState()
            (one.transactionalId, one.producerId, one.transactionState) = (id.text, transaction.producerID, transaction.state.name)
            answer.transactionStates.append(one)
        }
        return true
    }
}
