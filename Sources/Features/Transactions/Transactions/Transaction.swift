import Coordinators
import Messages
import Metadata
package import Vocabulary
import Wire

/// A transactional id: who may write in its name, and its transaction at hand, or the last one.
///
///     empty -> ongoing -> prepareCommit -> completeCommit -> ongoing ...
///                  |
///                  +----> prepareAbort --> completeAbort --> ongoing ...
///
/// Once prepared it is decided, whoever coordinates; it is complete when all of its partitions have their markers. Source: KIP-98.
package struct Transaction: Sendable, Equatable {
    /// With Kafka's numbers.
    package enum State: Int8, Sendable, CaseIterable {
        case empty = 0
        case ongoing = 1
        case prepareCommit = 2
        case prepareAbort = 3
        case completeCommit = 4
        case completeAbort = 5

        package var name: String {
            switch self {
            case .empty: "Empty"
            case .ongoing: "Ongoing"
            case .prepareCommit: "PrepareCommit"
            case .prepareAbort: "PrepareAbort"
            case .completeCommit: "CompleteCommit"
            case .completeAbort: "CompleteAbort"
            }
        }
    }

    package internal(set) var state = State.empty
    package internal(set) var producerID: Int64
    /// Who comes with a lower one is fenced.
    package internal(set) var epoch: Int16 = 0
    package internal(set) var timeoutMs: Int32
    /// By topic, rising.
    package internal(set) var partitions: [ExactText: [Int32]] = [:]
    /// When the first partition was added; none: there was no transaction yet.
    package internal(set) var startedAt = Timestamp.none
    var changedAt = Timestamp.none
    /// Each transaction has an epoch of its own (KIP-890).
    var hasOwnEpochs = false
    /// The previous epoch, unless another producer has taken over. InitProducerId accepts it from a producer that missed the change.
    var renewedEpoch: Int16 = -1
    /// The id before this one: its epochs were used up.
    var previousProducerID: Int64 = -1
    /// What the producer was told to go on with; its once the transaction is complete.
    var nextProducerID: Int64 = -1

    init(producerID: Int64, timeoutMs: Int32) {
        self.producerID = producerID
        self.timeoutMs = timeoutMs
    }

    /// Its end is decided, and markers are on their way.
    package var isPrepared: Bool { state == .prepareCommit || state == .prepareAbort }
    /// The last one that a producer gets. The one behind it is for fencing it.
    static let epochMax = Int16.max - 1
    var isUsedUp: Bool { epoch >= Self.epochMax }

    /// What the producer of a prepared transaction goes on with.
    var successor: (producerID: Int64, epoch: Int16) { nextProducerID < 0 ? (producerID, epoch) : (nextProducerID, 0) }

    /// Whether it is what a producer had that ended its last transaction, and did not hear what comes next.
    func isBeforeLastEnd(_ producerID: Int64, _ epoch: Int16) -> Bool {
        guard hasOwnEpochs else { return false }
        if producerID == self.producerID { return epoch &+ 1 == self.epoch }
        return producerID == previousProducerID && epoch >= Self.epochMax && self.epoch == 0
    }

    /// About what it takes in memory, beside its id.
    var byteCount: Int { 450 + partitions.reduce(0) { $0 + $1.key.text.utf8.count + 4 * $1.value.count + 64 } }

    // MARK: - Its record

    func record(_ id: String) -> CoordinatorRecord {
        var value = TransactionLogValue(
            producerId: producerID, previousProducerId: previousProducerID, nextProducerId: nextProducerID,
            producerEpoch: epoch, transactionTimeoutMs: timeoutMs, transactionStatus: state.rawValue)
        value.transactionPartitions = state == .empty ? nil : partitions.sorted { $0.key < $1.key }.map { name, partitions in
            .init(topic: name.text, partitionIds: partitions)
        }
        (value.transactionStartTimestampMs, value.transactionLastUpdateTimestampMs) = (startedAt.milliseconds, changedAt.milliseconds)
        value.clientTransactionVersion = hasOwnEpochs ? 2 : 0
        return CoordinatorRecord(TransactionLogKey.recordType, Self.key(id), value, version: 1)
    }

    static func tombstone(_ id: String) -> CoordinatorRecord { CoordinatorRecord(TransactionLogKey.recordType, key(id), nil) }

    private static func key(_ id: String) -> TransactionLogKey {
        TransactionLogKey(transactionalId: id)
    }

    /// Nil: it is in a state that nobody should have written down.
    init?(_ value: TransactionLogValue) {
        guard let state = State(rawValue: value.transactionStatus) else { return nil }
        self.init(producerID: value.producerId, timeoutMs: value.transactionTimeoutMs)
        (self.state, epoch) = (state, value.producerEpoch)
        (previousProducerID, nextProducerID) = (value.previousProducerId, value.nextProducerId)
        for topic in value.transactionPartitions ?? [] { partitions[TopicName.repaired(topic.topic), default: []] += topic.partitionIds }
        startedAt = Timestamp(milliseconds: value.transactionStartTimestampMs)
        changedAt = Timestamp(milliseconds: value.transactionLastUpdateTimestampMs)
        hasOwnEpochs = value.clientTransactionVersion >= 2
    }
}
