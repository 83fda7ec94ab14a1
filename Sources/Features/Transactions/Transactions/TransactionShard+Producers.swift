package import Coordinators
import HashTreeCollections
package import Messages
package import Vocabulary

/// InitProducerId: a producer takes over a transactional id. Source: KIP-98, KIP-360.
extension TransactionShard {
    package func begin(_ request: InitProducerIdRequest, _ caller: Caller) { ask(.begin(request), request.transactionalId ?? "", caller) }

    /// - Returns: nil: it is to wait.
    func begin(_ request: InitProducerIdRequest, _ id: String, version: Int16) -> InitProducerIdResponse? {
        if let refusal = refusal(of: request, id) { return InitProducerIdResponse(refusal) }
        guard var known = current(id) else {
            if let refusal = refusalForWantOfRoom(isNew: true) { return InitProducerIdResponse(refusal) }
            return renew(nil, id, request)
        }
        if known.isPrepared { return nil }
        let isNamed = request.producerId >= 0
        if isNamed {
            let isAgain = known.renewedEpoch >= 0 && request.producerEpoch == known.renewedEpoch && request.producerId == known.producerID
                || request.producerId == known.previousProducerID && request.producerEpoch >= Transaction.epochMax && known.epoch == 0
            if isAgain, known.state != .ongoing, known.epoch <= Transaction.epochMax {
                return known.state == .empty ? InitProducerIdResponse(known.producerID, known.epoch) : reset(known, id, request)
            }
            guard isAgain || (request.producerId, request.producerEpoch) == (known.producerID, known.epoch) else {
                return InitProducerIdResponse(version >= 4 ? .producerFenced : .invalidProducerEpoch)
            }
        }
        if Canary.keepsProducerEpochs.isChosen { return InitProducerIdResponse(known.producerID, known.epoch) }
        // What its former self left open is ended first, and that one fenced; the client asks again.
        if known.state == .ongoing {
            abort(&known, id, mayRecover: isNamed)
            return InitProducerIdResponse(.concurrentTransactions)
        }
        if known.isUsedUp { return renew(known, id, request) }
        known.renewedEpoch = isNamed ? known.epoch : -1
        known.epoch += 1
        return reset(known, id, request)
    }

    private func reset(_ known: Transaction, _ id: String, _ request: InitProducerIdRequest) -> InitProducerIdResponse {
        var known = known
        (known.state, known.partitions, known.startedAt) = (.empty, [:], .none)
        known.timeoutMs = request.transactionTimeoutMs
        store(known, id)
        return InitProducerIdResponse(known.producerID, known.epoch)
    }

    private func refusal(of request: InitProducerIdRequest, _ id: String) -> ErrorCode? {
        if id.isEmpty || (request.producerId == -1) != (request.producerEpoch == -1) { return .invalidRequest }
        // Transactions that outlive their producers (KIP-939) are not served: as from a Kafka that is not set up for them.
        if request.enable2Pc { return .transactionalIdAuthorizationFailed }
        if request.keepPreparedTxn { return .unsupportedVersion }
        if request.transactionTimeoutMs <= 0 || request.transactionTimeoutMs > settings.timeoutMaxMs { return .invalidTransactionTimeout }
        return nil
    }

    /// A new producer id: the first, or because the epochs of the last are used up.
    private func renew(_ last: Transaction?, _ id: String, _ request: InitProducerIdRequest) -> InitProducerIdResponse {
        guard let producerID = producerIDs.take() else { return InitProducerIdResponse(.coordinatorLoadInProgress) }
        var next = Transaction(producerID: producerID, timeoutMs: request.transactionTimeoutMs)
        next.previousProducerID = last?.producerID ?? -1
        store(next, id)
        return InitProducerIdResponse(next.producerID, next.epoch)
    }
}

extension InitProducerIdResponse {
    package init(_ error: ErrorCode) {
        self.init(errorCode: error.rawValue, producerId: -1, producerEpoch: -1)
    }

    fileprivate init(_ producerID: Int64, _ epoch: Int16) {
        self.init(producerId: producerID, producerEpoch: epoch)
    }
}
