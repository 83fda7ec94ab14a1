import Records
import Vocabulary
import Wire

extension ProducerLane.Batch {
    /// The same records in two batches, for a broker that limits the batch size (KIP-126).
    ///
    /// Every record keeps its sequence number, so the batches that were numbered after this one stay valid.
    @_optimize(none)
    func halves(codec: Codec, level: Int32?) -> [ProducerLane.Batch] {
        invariant(ids.count > 1, "a batch of one record cannot be split")
        let middle = ids.count / 2
        var builders = [BatchBuilder](repeating: BatchBuilder(codec: codec, level: level), count: 2)
        do throws(RecordError) {
            let header = try BatchHeader(bytes.span.bytes, at: 0)
            for half in builders.indices { builders[half].isTransactional = header.isTransactional }
            if sequence >= 0 {
                for half in builders.indices {
                    builders[half].producerID = header.producerID
                    builders[half].producerEpoch = header.producerEpoch
                    builders[half].baseSequence = BatchPatch.advance(sequence, by: Int32(half * middle))
                }
            }
            let chunk = FetchedChunk(
                place: TopicPartition(topic: "", partition: 0), bytes: bytes, from: 0, before: nil,
                highWatermark: 0)
            try chunk.forEachRecord(decompressedBytesMax: Int(Int32.max)) {
                record, payload throws(RecordError) in
                try Self.append(record, payload, to: &builders[record.offset.value < middle ? 0 : 1])
                return true
            }
        } catch {
            invariant(false, "the producer cannot read its own batch: \(error)")
        }
        return [0..<middle, middle..<ids.count].enumerated().map { half, range in
            ProducerLane.Batch(
                serial: serial + range.lowerBound, bytes: builders[half].finish(), ids: Array(ids[range]),
                createdAt: createdAt, sequence: builders[half].baseSequence, tries: tries,
                isInDoubt: isInDoubt,
                lastError: lastError)
        }
    }

    @_optimize(none)
    private static func append(
        _ record: FetchedChunk.Record, _ payload: RawSpan, to builder: inout BatchBuilder
    ) throws(RecordError) {
        var headers: [BatchBuilder.Header] = []
        try forEachHeader(of: record.view, in: payload) { key, value in
            headers.append((copy(payload, key), value.map { copy(payload, $0) }))
        }
        builder.append(
            timestamp: record.timestamp.milliseconds, key: record.view.key.map { copy(payload, $0) },
            value: record.view.value.map { copy(payload, $0) }, headers: headers)
    }
}
