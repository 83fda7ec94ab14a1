package import Coordinators
import HashTreeCollections
package import Messages
import Metadata
package import Vocabulary

/// A transaction whose end is decided: each of its partitions is to get a marker.
package struct TransactionEnding: Sendable, Equatable {
    package let id: String
    package let producerID: Int64
    package let epoch: Int16
    package let isCommit: Bool
    /// The marker begins the producer's next epoch: one that comes twice is known by that.
    package let hasOwnEpoch: Bool
    package let partitions: [ExactText: [Int32]]

    init(_ id: String, _ transaction: Transaction) {
        (self.id, producerID, epoch) = (id, transaction.producerID, transaction.epoch)
        (isCommit, hasOwnEpoch) = (transaction.state == .prepareCommit, transaction.hasOwnEpochs)
        partitions = transaction.partitions
    }
}

/// EndTxn, transactions that take too long, and what comes of markers.
extension TransactionShard {
    package func end(_ request: EndTxnRequest, _ caller: Caller) { ask(.end(request), request.transactionalId, caller) }

    /// - Returns: nil: it is to wait.
    func end(_ request: EndTxnRequest, version: Int16) -> EndTxnResponse? {
        guard !request.transactionalId.isEmpty else { return EndTxnResponse(.invalidRequest) }
        guard let known = current(request.transactionalId) else { return EndTxnResponse(.invalidProducerIdMapping) }
        // Who began it in the new way ends it so, whatever it asks with: a late batch must not open it again.
        let hasOwnEpoch = version >= 5 || known.state == .ongoing && known.hasOwnEpochs
        return hasOwnEpoch ? endWithOwnEpoch(request, known) : end(request, known, version: version)
    }

    private func end(_ request: EndTxnRequest, _ known: Transaction, version: Int16) -> EndTxnResponse? {
        var known = known
        guard request.producerId == known.producerID else { return EndTxnResponse(.invalidProducerIdMapping) }
        guard request.producerEpoch == known.epoch else { return EndTxnResponse(version >= 2 ? .producerFenced : .invalidProducerEpoch) }
        switch known.state {
        case .ongoing:
            known.state = request.committed ? .prepareCommit : .prepareAbort
            known.hasOwnEpochs = false
            store(known, request.transactionalId)
            return EndTxnResponse(.none)
        // It did not hear the answer.
        case .prepareCommit where request.committed, .prepareAbort where !request.committed: return nil
        case .completeCommit where request.committed, .completeAbort where !request.committed: return EndTxnResponse(.none)
        default: return EndTxnResponse(.invalidTxnState)
        }
    }

    /// Its producer goes on with the next epoch: so whoever writes with the old one comes too late. Source: KIP-890.
    private func endWithOwnEpoch(_ request: EndTxnRequest, _ known: Transaction) -> EndTxnResponse? {
        var known = known
        let (producerID, epoch) = (request.producerId, request.producerEpoch)
        if known.isPrepared {
            guard known.isBeforeLastEnd(producerID, epoch) || (producerID, epoch) == known.successor else { return refusal(of: producerID, known) }
            return nil
        }
        let isComplete = known.state == .completeCommit || known.state == .completeAbort
        if isComplete, known.isBeforeLastEnd(producerID, epoch) {
            // It took too long, and was aborted: a client begins anew then, where after INVALID_TXN_STATE it gives up (KAFKA-20785).
            if request.committed, known.state == .completeAbort { return EndTxnResponse(.producerFenced) }
            if !request.committed, known.state == .completeCommit { return EndTxnResponse(.invalidTxnState) }
            return EndTxnResponse(known.successor)
        }
        guard (producerID, epoch) == (known.producerID, known.epoch), epoch <= Transaction.epochMax else { return refusal(of: producerID, known) }
        // A producer may abort what no partition has heard of, but not commit it.
        if known.state != .ongoing, request.committed { return EndTxnResponse(.invalidTxnState) }
        if known.isUsedUp {
            guard let next = producerIDs.take() else { return EndTxnResponse(.coordinatorLoadInProgress) }
            known.nextProducerID = next
        }
        known.epoch += 1
        (known.hasOwnEpochs, known.renewedEpoch) = (true, epoch)
        if known.state == .ongoing {
            known.state = request.committed ? .prepareCommit : .prepareAbort
        } else {
            (known.state, known.partitions) = (.completeAbort, [:])
            known.succeed()
        }
        store(known, request.transactionalId)
        return EndTxnResponse(known.successor)
    }

    private func refusal(of producerID: Int64, _ known: Transaction) -> EndTxnResponse {
        EndTxnResponse(producerID == known.successor.producerID ? .producerFenced : .invalidProducerIdMapping)
    }

    // MARK: - Without its producer

    /// Ends it, and fences whoever began it.
    /// - Parameter mayRecover: no other producer has taken over, so this one may ask for the new epoch (KIP-588).
    func abort(_ transaction: inout Transaction, _ id: String, mayRecover: Bool = false) {
        if transaction.isUsedUp, let next = producerIDs.take() { transaction.nextProducerID = next }
        transaction.epoch += 1
        (transaction.state, transaction.hasOwnEpochs, transaction.renewedEpoch) = (.prepareAbort, true, mayRecover ? transaction.epoch - 1 : -1)
        store(transaction, id)
    }

    func abortLate(_ id: String) {
        guard var late = transactions[id], late.state == .ongoing else { return }
        timedOut.append((id, late))
        abort(&late, id, mayRecover: true)
    }

    // MARK: - Markers

    /// All partitions have it.
    package func markersWritten(_ ending: TransactionEnding) {
        guard var transaction = transactions[ending.id.exact], transaction.isPrepared, transaction.producerID == ending.producerID,
            transaction.epoch == ending.epoch
        else { return }
        transaction.state = ending.isCommit ? .completeCommit : .completeAbort
        transaction.partitions = [:]
        transaction.succeed()
        store(transaction, ending.id)
        takeWaiting(of: ending.id)
    }
}

extension Transaction {
    /// The next producer id takes the place of one whose epochs are used up.
    fileprivate mutating func succeed() {
        guard nextProducerID >= 0 else { return }
        (previousProducerID, producerID, epoch, nextProducerID) = (producerID, nextProducerID, 0, -1)
    }
}

extension EndTxnResponse {
    package init(_ error: ErrorCode) {
        self.init(errorCode: error.rawValue)
    }

    fileprivate init(_ next: (producerID: Int64, epoch: Int16)) {
        self.init()
        (producerId, producerEpoch) = next
    }
}
