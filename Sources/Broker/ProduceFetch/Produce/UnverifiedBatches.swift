import CommitLog
import Coordinators
import Partitions
import Records

/// Batches that would open a transaction in their partition, and wait until its coordinator has the partition in it: a transaction that its
/// coordinator does not know of there would never end. Source: KIP-890.
struct UnverifiedBatches {
    private struct Key: Hashable {
        let partition: ObjectIdentifier
        let producer: CoordinatorRecord.Producer
    }

    /// Of one producer, for one partition, in their order.
    final class Run {
        let partition: Partition
        let producer: CoordinatorRecord.Producer
        let transactionalID: String
        /// The client leaves it to its partition's leader to add that.
        let adds: Bool
        /// Where the producer's last marker stood when its coordinator was asked.
        let since: Int64
        fileprivate(set) var batches: [WaitingBatch] = []

        fileprivate init(_ partition: Partition, _ producer: CoordinatorRecord.Producer, _ pending: PendingProduce, since: Int64) {
            (self.partition, self.producer, self.since) = (partition, producer, since)
            (transactionalID, adds) = (pending.transactionalID ?? "", pending.version >= 12)
        }
    }

    private var runs = [Key: Run]()
    private var unasked: [Run] = []

    var hasUnasked: Bool { !unasked.isEmpty }

    /// What comes behind one that waits, waits with it.
    mutating func add(_ batch: WaitingBatch, for partition: Partition, since: Int64) {
        let producer = CoordinatorRecord.Producer(id: batch.item.header.producerID, epoch: batch.item.header.producerEpoch)
        let key = Key(partition: ObjectIdentifier(partition), producer: producer)
        let run = runs[key] ?? Run(partition, producer, batch.pending, since: since)
        if runs.updateValue(run, forKey: key) == nil { unasked.append(run) }
        run.batches.append(batch)
    }

    mutating func end(_ run: Run) { runs[Key(partition: ObjectIdentifier(run.partition), producer: run.producer)] = nil }

    mutating func takeUnasked() -> [Run] {
        defer { unasked = [] }
        return unasked
    }
}
