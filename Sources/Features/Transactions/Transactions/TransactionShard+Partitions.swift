package import Coordinators
import HashTreeCollections
package import Messages
package import Metadata
package import Vocabulary

/// Partitions that a transaction is to cover, or is asked whether it does.
package struct Addition: Sendable {
    package let id: String
    package let producerID: Int64
    package let epoch: Int16
    package let topics: [AddPartitionsToTxnRequest.AddPartitionsToTxnTopic]
    /// Nothing is added.
    package var verifyOnly = false
    /// The producer's client leaves adding to the brokers, and gets an epoch for each transaction (KIP-890).
    package var hasOwnEpochs = false
    /// What a partition is told that is not covered.
    package var missing = ErrorCode.transactionAbortable
    /// The answer may come when the last transaction is complete.
    package var mayWait = true

    package init(id: String, producerID: Int64, epoch: Int16, topics: [AddPartitionsToTxnRequest.AddPartitionsToTxnTopic]) {
        (self.id, self.producerID, self.epoch, self.topics) = (id, producerID, epoch, topics)
    }

    /// Of a request between brokers.
    package init(_ asked: AddPartitionsToTxnRequest.AddPartitionsToTxnTransaction, version: Int16) {
        self.init(id: asked.transactionalId, producerID: asked.producerId, epoch: asked.producerEpoch, topics: asked.topics)
        (verifyOnly, hasOwnEpochs) = (asked.verifyOnly, !asked.verifyOnly)
        missing = version >= 5 ? .transactionAbortable : .invalidTxnState
    }

    /// One answer in the form that brokers get, for each partition of a topic what `code` says.
    package func answer(_ code: (String) -> (Int32) -> ErrorCode) -> AddPartitionsToTxnResponse {
        var result = AddPartitionsToTxnResponse.AddPartitionsToTxnResult(transactionalId: id)
        result.topicResults = topics.map { topic in
            var answered = AddPartitionsToTxnResponse.AddPartitionsToTxnTopicResult(name: topic.name)
            let code = code(topic.name)
            answered.resultsByPartition = topic.partitions.map { partition in
                .init(partitionIndex: partition, partitionErrorCode: code(partition).rawValue)
            }
            return answered
        }
        return AddPartitionsToTxnResponse(resultsByTransaction: [result])
    }

    package func answer(_ code: ErrorCode) -> AddPartitionsToTxnResponse { answer { _ in { _ in code } } }

    /// Nil if all partitions exist. Otherwise none is added.
    package func rejectionOfUnknownPartitions(in image: ClusterImage) -> AddPartitionsToTxnResponse? {
        func indexes(of name: String) -> Range<Int32> { 0..<(image.topic(named: name)?.partitionCount ?? 0) }
        if topics.allSatisfy({ $0.partitions.allSatisfy(indexes(of: $0.name).contains) }) { return nil }
        return answer { name in
            let range = indexes(of: name)
            return { range.contains($0) ? .operationNotAttempted : .unknownTopicOrPartition }
        }
    }
}

/// AddPartitionsToTxn, AddOffsetsToTxn, and what leaders ask before they take a transaction's first records. Source: KIP-98, KIP-890.
extension TransactionShard {
    /// - Returns: by way of `takeAnswers`, an `AddPartitionsToTxnResponse` with one transaction.
    package func add(_ addition: Addition, _ caller: Caller) { ask(.add(addition), addition.id, caller) }

    func add(_ addition: Addition) -> AddPartitionsToTxnResponse? {
        // A request may name each as often as it likes.
        var wanted: [ExactText: Set<Int32>] = [:]
        for topic in addition.topics { wanted[topic.name, default: []].formUnion(topic.partitions) }
        if let response = addition.rejectionOfUnknownPartitions(in: image) { return response }
        guard !addition.id.isEmpty else { return addition.answer(.invalidRequest) }
        guard var known = self.current(addition.id) else { return addition.answer(.invalidProducerIdMapping) }
        let current = known.successor
        guard addition.producerID == current.producerID else { return addition.answer(.invalidProducerIdMapping) }
        guard addition.epoch == current.epoch, addition.epoch <= Transaction.epochMax else { return addition.answer(.producerFenced) }
        if known.isPrepared { return addition.mayWait ? nil : addition.answer(.concurrentTransactions) }
        let isOngoing = known.state == .ongoing
        let covered = wanted.keys.reduce(into: [ExactText: Set<Int32>]()) { $0[$1] = Set(isOngoing ? known.partitions[$1] ?? [] : []) }
        if addition.verifyOnly {
            return addition.answer { name in
                let covered = covered[name]!
                return { covered.contains($0) ? .none : addition.missing }
            }
        }
        if wanted.allSatisfy({ name, partitions in partitions.isSubset(of: covered[name]!) }) { return addition.answer(.none) }
        if let refusal = refusalForWantOfRoom(isNew: false) { return addition.answer(refusal) }
        if !isOngoing {
            (known.state, known.partitions, known.startedAt) = (.ongoing, [:], now.timestamp)
            known.hasOwnEpochs = addition.hasOwnEpochs
        }
        // Its records are let into the log by that: a marker of the same epoch could come before them, and nobody would end what they open.
        if addition.hasOwnEpochs { known.hasOwnEpochs = true }
        for (name, partitions) in wanted where !partitions.isEmpty { known.partitions[name] = partitions.union(covered[name]!).sorted() }
        store(known, addition.id)
        return addition.answer(.none)
    }
}
