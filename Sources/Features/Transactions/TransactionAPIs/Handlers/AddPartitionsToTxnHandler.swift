import BrokerRuntime
import CoordinatorRuntime
import Messages
import Metadata
import Requests
import Transactions
import Vocabulary

/// AddPartitionsToTxn (24). Clients send versions 0 to 3, for one transaction. Brokers send later versions, for
/// several (KIP-890).
struct AddPartitionsToTxnHandler: APIHandler {
    typealias Request = AddPartitionsToTxnRequest

    let transactions: TransactionCoordinator

    /// `handle` checks a client's topics. A broker has checked them before it sends a later version.
    static func accesses(of request: Request, version: Int16) -> [Access] {
        [version >= 4 ? .clusterAction : Access(.write, transactionalID: request.v3AndBelowTransactionalId)]
    }

    static func route(_ request: Request, with router: Router) -> Route<Request> {
        guard router.version >= 4 else {
            return Route(
                to: router.coordinator(.transaction, of: request.v3AndBelowTransactionalId), .toCoordinator)
        }
        return Route(request, items: \.transactions, results: \.resultsByTransaction, .toCoordinator) {
            router.coordinator(.transaction, of: $0.transactionalId)
        }
    }

    static func errorResponse(to request: Request, _ error: ErrorCode, version: Int16) -> Response {
        guard version >= 4 else { return singleForm(Addition(request).result(error)) }
        var response = Response()
        if error == .clusterAuthorizationFailed { response.errorCode = error.rawValue }
        response.resultsByTransaction = request.transactions.map {
            Addition($0, version: version).result(error)
        }
        return response
    }

    func handle(_ request: Request, _ reply: Reply<Response>) {
        guard reply.version >= 4 else {
            if let denied = denial(of: request, reply.context) { return reply.send(denied) }
            let addition = Addition(request)
            if let rejection = rejection(of: addition) { return reply.send(Self.singleForm(rejection)) }
            return transactions.add(addition, request, reply, response: Self.singleForm)
        }
        let runtime = transactions.runtime
        var response = Response(
            resultsByTransaction: Array(repeating: AdditionResult(), count: request.transactions.count))
        var dependencies: [ShardState] = []
        var pending = request.transactions.count + 1
        func partEnded(in runtime: CoordinatorRuntime<TransactionShard>) {
            pending -= 1
            if pending == 0 { runtime.respond(reply, response, after: dependencies) }
        }
        var changed: [TransactionCoordinator.Shard] = []
        for (index, asked) in request.transactions.enumerated() {
            var addition = Addition(asked, version: reply.version)
            // Another broker's batch must not wait for one of its transactions.
            addition.mayWait = reply.context.origin.kind == .local
            switch runtime.shard(for: addition.id, writes: true) {
            case .failure(let error):
                response.resultsByTransaction[index] = rejection(of: addition) ?? addition.result(error)
                partEnded(in: runtime)
            case .success(let shard):
                if !changed.contains(where: { $0 === shard }) { changed.append(shard) }
                transactions.add(addition, to: shard, reply.context) { [unowned runtime, addition] result in
                    response.resultsByTransaction[index] = result ?? addition.result(.notCoordinator)
                    if result != nil { dependencies.append(shard.wholeState) }
                    partEnded(in: runtime)
                }
            }
        }
        for shard in changed { runtime.flush(shard) }
        partEnded(in: runtime)
    }

    /// Any broker reports unknown partitions, not only the coordinator.
    private func rejection(of addition: Addition) -> AdditionResult? {
        addition.rejectionOfUnknownPartitions(in: transactions.image)?.resultsByTransaction[0]
    }

    /// If one topic is denied, none is added. Clients may not add internal topics.
    private func denial(of request: Request, _ context: RequestContext) -> Response? {
        let permissions = transactions.permissions(for: context)
        if permissions.isUnrestricted { return nil }
        var denied: Set<ExactText> = []
        for topic in request.v3AndBelowTopics
        where permissions.denial(of: Access(.write, topic: topic.name)) != nil
            || TopicName.isInternal(topic.name)
        {
            denied.insert(topic.name.exact)
        }
        if denied.isEmpty { return nil }
        let image = transactions.image
        let response = Addition(request).answer { name in
            if denied.contains(name.exact) { return { _ in .topicAuthorizationFailed } }
            let range = 0..<(image.topic(named: name)?.partitionCount ?? 0)
            return { range.contains($0) ? .operationNotAttempted : .unknownTopicOrPartition }
        }
        return Self.singleForm(response.resultsByTransaction[0])
    }

    private static func singleForm(_ result: AdditionResult) -> Response {
        Response(resultsByTopicV3AndBelow: result.topicResults)
    }
}

extension Addition {
    fileprivate init(_ request: AddPartitionsToTxnRequest) {
        self.init(
            id: request.v3AndBelowTransactionalId, producerID: request.v3AndBelowProducerId,
            epoch: request.v3AndBelowProducerEpoch, topics: request.v3AndBelowTopics)
    }

    fileprivate func result(_ error: ErrorCode) -> AdditionResult { answer(error).resultsByTransaction[0] }
}
