import Records
import Vocabulary

/// Which batches of a Fetch answer are of aborted transactions: the broker names them by producer and first offset, and the markers between the batches
/// say where each ends. Source: KIP-98.
struct AbortedBatches {
    /// The first one last.
    private var coming: [FetchedPartition.Aborted]
    private var producers: Set<Int64> = []

    init(_ aborted: [FetchedPartition.Aborted]) { coming = aborted.sorted { $0.firstOffset > $1.firstOffset } }

    /// - Parameter batch: the next one, in their order.
    mutating func contains(_ batch: RawSpan, _ header: BatchHeader) -> Bool {
        while let next = coming.last, next.firstOffset.value < header.nextOffset {
            producers.insert(next.producerID)
            coming.removeLast()
        }
        guard header.isTransactional, producers.contains(header.producerID) else { return false }
        if TransactionMarker(batch, header) != nil { producers.remove(header.producerID) }
        return true
    }
}
