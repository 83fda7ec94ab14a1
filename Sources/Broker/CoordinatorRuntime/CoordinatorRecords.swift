import Coordinators
import Records
import Replication
import Vocabulary

extension [CoordinatorRecord] {
    private static var batchBytes: Int { 512 << 10 }

    /// The groups or transactional ids that they are about. A run of records for one of them gives one name.
    var names: [String] {
        indices.filter { $0 == 0 || !self[$0].hasName(of: self[$0 - 1]) }.map { self[$0].name }
    }

    /// The records of a producer's transaction get their own batches.
    func batches(at now: Timestamp) -> [OwnedBatch] {
        var batches: [OwnedBatch] = []
        var builder = BatchBuilder()
        var producer: CoordinatorRecord.Producer?
        for record in self {
            if !builder.isEmpty, record.producer != producer || builder.sizeInBytes >= Self.batchBytes {
                batches.append(OwnedBatch(builder.finish()))
            }
            producer = record.producer
            (builder.producerID, builder.producerEpoch) = (producer?.id ?? -1, producer?.epoch ?? -1)
            builder.isTransactional = producer != nil
            builder.append(timestamp: now.milliseconds, key: record.key, value: record.value)
        }
        batches.append(OwnedBatch(builder.finish()))
        return batches
    }
}
