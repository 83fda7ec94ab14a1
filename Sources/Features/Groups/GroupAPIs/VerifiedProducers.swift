import Coordinators

/// The producers whose current transaction is known to include one offsets partition.
struct VerifiedProducers {
    private var producers: [Int64: (epoch: Int16, isVerified: Bool)] = [:]

    func isVerified(_ producer: CoordinatorRecord.Producer) -> Bool {
        producers[producer.id].map { $0.isVerified && $0.epoch == producer.epoch } ?? false
    }

    mutating func beginVerification(of producer: CoordinatorRecord.Producer) {
        producers[producer.id] = (producer.epoch, false)
    }

    /// Has no effect if a marker arrived meanwhile, because the result is then about the previous transaction.
    mutating func endVerification(of producer: CoordinatorRecord.Producer, succeeded: Bool) {
        guard producers[producer.id]?.epoch == producer.epoch else { return }
        producers[producer.id] = succeeded ? (producer.epoch, true) : nil
    }

    /// - Parameter bumpsEpoch: the marker carries the next transaction's epoch (KIP-890).
    mutating func transactionEnded(_ id: Int64, epoch: Int16, bumpsEpoch: Bool) {
        guard let last = producers[id]?.epoch, last < epoch || last == epoch && !bumpsEpoch else { return }
        producers[id] = nil
    }
}
