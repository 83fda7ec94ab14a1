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
        return [0..<middle, middle..<ids.count].map {
            part(Array($0), after: $0.lowerBound, codec: codec, level: level)
        }
    }

    /// - Parameters:
    ///   - positions: of the records to keep, ascending.
    ///   - count: how many of this batch's sequence numbers precede the part.
    @_optimize(none)
    func part(_ positions: [Int], after count: Int, codec: Codec, level: Int32?) -> ProducerLane.Batch {
        var (builder, wanted) = (BatchBuilder(codec: codec, level: level), positions[...])
        do throws(RecordError) {
            builder.isTransactional = try BatchHeader(bytes.span.bytes, at: 0).isTransactional
            let chunk = FetchedChunk(
                place: TopicPartition(topic: "", partition: 0), bytes: bytes, from: 0, before: nil,
                highWatermark: 0)
            try chunk.forEachRecord(decompressedBytesMax: Int(Int32.max)) {
                record, payload throws(RecordError) in
                guard Int(record.offset.value) == wanted.first else { return !wanted.isEmpty }
                wanted.removeFirst()
                try Self.append(record, payload, to: &builder)
                return true
            }
        } catch {
            invariant(false, "the producer cannot read its own batch: \(error)")
        }
        return ProducerLane.Batch(
            serial: serial + count, bytes: builder.finish(), ids: positions.map { ids[$0] },
            createdAt: createdAt,
            sequence: sequence < 0 ? -1 : BatchPatch.advance(sequence, by: Int32(count)), tries: tries,
            isInDoubt: isInDoubt, lastError: lastError)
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
