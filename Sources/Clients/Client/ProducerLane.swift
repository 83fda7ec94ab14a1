import Records
import Vocabulary

/// What waits to be sent to one partition, oldest first: batches in flight, batches sealed, one batch open.
///
/// A batch that must be sent again goes back to its place by `serial`, so the order of records never changes.
/// A class, because each step reads every lane, and copying them took a third of a producer's CPU time.
final class ProducerLane {
    struct Batch: Sendable {
        /// The number of records before this batch, which leaves serials for the parts of a split batch.
        let serial: Int
        let bytes: [UInt8]
        let ids: [Int]
        let createdAt: Instant
        /// -1 until first sent by an idempotent producer; then fixed, so that the broker can tell it is the same.
        var sequence: Int32 = -1
        var tries = 0
        /// An earlier sending may have been appended.
        var isInDoubt = false
        /// Why it had to be sent again.
        var lastError: ClientError?
        /// What is left of a batch without its invalid records.
        var isRemainder = false

        var recordCount: Int32 { Int32(ids.count) }
    }
    struct Open: Sendable {
        var builder: BatchBuilder
        var ids: [Int] = []
    }

    let place: TopicPartition
    var open: Open?
    var sealed: [Batch] = []
    var inFlight: [Batch] = []
    var nextSequence: Int32 = 0
    /// Whether a batch was acknowledged under the current producer id.
    var isKnownToBroker = false
    /// Not to be sent to before, after an error.
    var notBefore: Instant?
    /// The size of the smallest batch of several records that the broker rejected as too large.
    var rejectedBytes = Int.max
    private(set) var lastBatchBytes: Int = 0
    private var lastRecordCount: Int = 0
    /// The size of the open batch, or 0. Reading it through `open` would copy the builder.
    private(set) var openBytes: Int = 0
    private(set) var openedAt: Instant = .distantFuture
    private var nextSerial = 0

    init(place: TopicPartition) { self.place = place }

    var isEmpty: Bool { openBytes == 0 && sealed.isEmpty && inFlight.isEmpty }

    var oldestSealedAt: Instant? { sealed.isEmpty ? nil : sealed[0].createdAt }

    /// - Returns: how many bytes more are held.
    func append(_ record: RecordToSend, id: Int, make: () -> BatchBuilder, at now: Instant) -> Int {
        let before = openBytes
        if before == 0 {
            open = Open(builder: make())
            openedAt = now
            open!.ids.reserveCapacity(lastRecordCount)
        }
        open!.builder.append(
            timestamp: record.timestamp.milliseconds, key: record.key, value: record.value,
            headers: record.headers.isEmpty ? [] : record.headers.map { (key: $0.keyBytes, value: $0.value) })
        open!.ids.append(id)
        openBytes = open!.builder.sizeInBytes
        return openBytes - before
    }

    /// - Returns: the builder, for another batch.
    func seal(scratch: CodecScratch) -> BatchBuilder? {
        guard var closing = open.take() else { return nil }
        (lastBatchBytes, lastRecordCount, openBytes) = (openBytes, closing.ids.count, 0)
        add(closing.builder.finish(scratch: scratch), ids: closing.ids, createdAt: openedAt)
        return closing.builder
    }

    func add(_ bytes: [UInt8], ids: [Int], createdAt: Instant) {
        invariant(openBytes == 0, "a batch would overtake the open one")
        sealed.append(Batch(serial: nextSerial, bytes: bytes, ids: ids, createdAt: createdAt))
        nextSerial += ids.count
    }

    /// Back into the queue, at its old place.
    func requeue(_ batch: Batch) {
        let index = sealed.firstIndex { $0.serial > batch.serial } ?? sealed.endIndex
        sealed.insert(batch, at: index)
    }

    /// How many batches may be in flight: one while anything is sent for the second time, since later batches
    /// must not overtake it.
    func inFlightMax(_ usual: Int) -> Int {
        let retries = !sealed.isEmpty && sealed[0].tries > 0 || inFlight.indices.contains { inFlight[$0].tries > 1 }
        return retries ? 1 : usual
    }
}
