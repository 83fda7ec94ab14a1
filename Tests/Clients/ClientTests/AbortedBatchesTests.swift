import Client
import Records
import Testing
import Vocabulary
import Wire

/// A chunk as `read_committed` gets it: whole batches, and which transactions were aborted.
struct AbortedBatchesTests {
    private var bytes: [UInt8] = []
    private var next: Int64 = 0

    private mutating func add(_ value: String, by producer: Int64 = -1) {
        var builder = BatchBuilder()
        (builder.producerID, builder.producerEpoch, builder.isTransactional) = (producer, producer < 0 ? -1 : 0, producer >= 0)
        builder.append(timestamp: 0, key: nil, value: Array(value.utf8))
        append(builder.finish())
    }

    private mutating func end(_ producer: Int64, commit: Bool) {
        append(TransactionMarker(isCommit: commit, coordinatorEpoch: 0).batch(producerID: producer, producerEpoch: 0, now: 0))
    }

    /// The base offset is not covered by the checksum.
    private mutating func append(_ batch: [UInt8]) {
        var batch = batch
        for index in 0..<8 { batch[index] = UInt8(truncatingIfNeeded: next >> (56 - 8 * index)) }
        bytes += batch
        next += 1
    }

    private func values(from: Offset = 0, aborted: [(Int64, Offset)]) throws -> [String] {
        let chunk = FetchedChunk(
            place: TopicPartition(topic: "t", partition: 0), bytes: bytes, from: from, before: nil, highWatermark: 0,
            aborted: aborted.map { FetchedPartition.Aborted(producerID: $0.0, firstOffset: $0.1) })
        var values: [String] = []
        try chunk.forEachRecord { record, payload in
            values.append(payload.extracting(record.view.value!).withUnsafeBytes { String(decoding: $0, as: UTF8.self) })
            return true
        }
        return values
    }

    @Test mutating func `aborted records are passed over, and nothing else`() throws {
        add("plain")
        add("a1", by: 1)
        add("b1", by: 2)
        add("a2", by: 1)
        end(1, commit: false)
        add("a3", by: 1)
        end(2, commit: true)
        end(1, commit: true)
        add("a4", by: 1)
        end(1, commit: false)
        #expect(try values(aborted: []) == ["plain", "a1", "b1", "a2", "a3", "a4"])
        #expect(try values(aborted: [(1, 8), (1, 1)]) == ["plain", "b1", "a3"])
        // An answer that begins within a transaction names it all the same.
        #expect(try values(from: 3, aborted: [(1, 1), (1, 8)]) == ["a3"])
    }
}
