import Records
import Vocabulary

/// One batch that a producer appended, for answering its repetition.
struct ProducerBatch: Equatable, Sendable {
    var lastSequence: Int32
    var offsetDelta: Int32
    var lastOffset: Int64
    var timestamp: Int64

    /// The fields are in the order that needs no padding.
    init(lastSequence: Int32, lastOffset: Int64, offsetDelta: Int32, timestamp: Int64) {
        (self.lastSequence, self.lastOffset, self.offsetDelta, self.timestamp) = (lastSequence, lastOffset, offsetDelta, timestamp)
    }

    static let none = ProducerBatch(lastSequence: -1, lastOffset: -1, offsetDelta: 0, timestamp: -1)

    /// Sequence numbers start again at 0 after 2^31 - 1.
    var firstSequence: Int32 { (lastSequence &- offsetDelta) & .max }
    var firstOffset: Int64 { lastOffset - Int64(offsetDelta) }
}

/// What the log knows about one producer id: its epoch and its last five batches, without any allocation.
///
/// Five, because a producer keeps at most five requests in flight (KIP-98, `max.in.flight.requests.per.connection`).
struct ProducerState: Equatable, Sendable {
    static let remembered = 5

    var epoch: Int16 = -1
    var coordinatorEpoch: Int32 = -1
    var currentTransactionStart: Int64 = -1
    var lastTimestamp: Int64 = -1
    /// When it last appended by our clock, not the records': old data in new records must not make it expire.
    var touchedAt: Int64 = -1
    /// Where its last transaction ended, as long as this log is open: one that was asked about before that is not the one at hand.
    var lastMarker: Int64 = -1
    /// That one ended a transaction of an older epoch than its own: none of its own epoch can have been before it.
    var lastMarkerEndedOlderEpoch = false
    /// Only markers of this producer were seen. Its batches may have been deleted, or its earlier state may have expired.
    var isSequenceUnknown = false
    private(set) var batchCount = 0
    /// Oldest first.
    private var batches = InlineArray<5, ProducerBatch>(repeating: .none)

    subscript(index: Int) -> ProducerBatch { batches[index] }
    var last: ProducerBatch? { batchCount == 0 ? nil : batches[batchCount - 1] }
    var lastSequence: Int32 { last?.lastSequence ?? -1 }

    /// Where its last committed batch of this epoch ends: later ones may still be truncated. If that batch is no longer
    /// remembered, the oldest one that is. Nil: there is none.
    func lastOffset(committedBelow highWatermark: Offset) -> Int64? {
        let index = (0..<batchCount).last { batches[$0].lastOffset < highWatermark.value }
        return (index ?? (batchCount == Self.remembered ? 0 : nil)).map { batches[$0].lastOffset }
    }

    mutating func add(_ batch: ProducerBatch) {
        if batchCount == Self.remembered {
            for index in 1..<Self.remembered { batches[index - 1] = batches[index] }
            batchCount -= 1
        }
        batches[batchCount] = batch
        batchCount += 1
        lastTimestamp = batch.timestamp
        isSequenceUnknown = false
    }

    /// A new epoch begins: sequences start again.
    mutating func begin(epoch: Int16) {
        self.epoch = epoch
        isSequenceUnknown = false
        batchCount = 0
        for index in 0..<Self.remembered { batches[index] = .none }
    }

    /// The remembered batch with exactly these sequence numbers.
    func duplicate(of header: BatchHeader) -> ProducerBatch? {
        guard header.producerEpoch == epoch else { return nil }
        for index in 0..<batchCount {
            let batch = batches[index]
            if batch.lastSequence == header.lastSequence, batch.firstSequence == header.baseSequence {
                return batch
            }
        }
        return nil
    }

    static func == (a: ProducerState, b: ProducerState) -> Bool {
        guard a.epoch == b.epoch, a.coordinatorEpoch == b.coordinatorEpoch, a.batchCount == b.batchCount,
            a.currentTransactionStart == b.currentTransactionStart, a.lastTimestamp == b.lastTimestamp
        else { return false }
        return (0..<a.batchCount).allSatisfy { a.batches[$0] == b.batches[$0] }
    }
}
