import Client
import Messages
import Records
import TestSeeds
import Testing
import Vocabulary

/// The producer against a partition that limits the batch size and checks sequence numbers as Kafka does.
struct ProducerSplitTests {
    private struct Partition {
        let bytesMax: Int
        private(set) var timestamps: [Int64] = []
        /// By producer id: the next sequence number, and the first ones of the appended batches.
        private var producers: [Int64: (next: Int32, appended: Set<Int32>)] = [:]

        init(bytesMax: Int) { self.bytesMax = bytesMax }

        /// Records of 11 bytes are invalid. Like a broker, it names only the first few.
        func invalidRecords(in batch: [UInt8]) throws -> [Int: String] {
            var found: [Int: String] = [:]
            try FetchedChunk(place: TopicPartition(topic: "t", partition: 0), response: batch, from: 0)
                .forEachRecord { record, _ throws(RecordError) in
                    if record.view.value?.count == 11 { found[Int(record.offset.value)] = "invalid" }
                    return found.count < 2
                }
            return found
        }

        mutating func append(_ batch: [UInt8]) throws -> ErrorCode {
            if batch.count > bytesMax { return .messageTooLarge }
            let header = try BatchHeader(batch.span.bytes, at: 0)
            var state = producers[header.producerID] ?? (header.baseSequence, [])
            if state.appended.contains(header.baseSequence) { return .none }
            guard header.baseSequence == state.next else { return .outOfOrderSequenceNumber }
            state.next += header.recordCount
            state.appended.insert(header.baseSequence)
            producers[header.producerID] = state
            let place = TopicPartition(topic: "t", partition: 0)
            try FetchedChunk(place: place, bytes: batch, from: 0, before: nil, highWatermark: 0).forEachRecord
            {
                record, _ throws(RecordError) in
                timestamps.append(record.timestamp.milliseconds)
                return true
            }
            return .none
        }
    }

    /// Odd seeds have oversized and invalid records. Even seeds lose responses instead, so that split batches are sent twice.
    @Test(arguments: someSeeds(of: UInt64(0)..<40))
    func `every record that fits is appended once and in order`(seed: UInt64) throws {
        var chance = SeededGenerator(seed: seed)
        var settings = Producer.Settings()
        (settings.batchBytes, settings.awaitsFirstAcknowledgement) = (3000, true)
        var producer = Producer(settings)
        var partition = Partition(bytesMax: 1000)
        let (view, place) = (makeView(partitions: 1), TopicPartition(topic: "t", partition: 0))
        var now = Instant(nanoseconds: 0)
        let hasOversized = seed % 2 == 1
        let sizes = (0..<100).map { _ in
            [10, hasOversized ? 11 : 10, 200, 600, hasOversized ? 2900 : 800].randomElement(using: &chance)!
        }
        for (id, size) in sizes.enumerated() {
            let record = RecordToSend(
                value: [UInt8](repeating: 0, count: size), timestamp: Timestamp(milliseconds: Int64(id)))
            let admission = producer.append(record, to: "t", id: id, view: view, at: now)
            #expect(admission == .accepted)
        }

        var events: [Producer.Event] = [.flushed]
        var (lastProducerID, failed, delivered): (Int64, [Int], [Int]) = (0, [], [])
        for _ in 0..<10_000 where !producer.isEmpty {
            if events.isEmpty { (events, now) = ([.woke], now.adding(milliseconds: 100)) }
            for effect in producer.step(events.removeFirst(), view: view, at: now) {
                switch effect {
                case .initProducerID:
                    lastProducerID += 1
                    events.append(.producerID(lastProducerID, epoch: 0))
                case .produce(let call, _, let token):
                    let invalid = try partition.invalidRecords(in: call.topics[0].parts[0].stampedRecords)
                    let error =
                        try !invalid.isEmpty
                        ? .invalidRecord : partition.append(call.topics[0].parts[0].stampedRecords)
                    let isLost = !hasOversized && Int.random(in: 0..<5, using: &chance) == 0
                    let answer = Producer.Answer(
                        place: place, error: error, baseOffset: 0, invalidRecords: invalid)
                    events.append(
                        isLost ? .requestFailed(token: token, .timedOut) : .answered(token: token, [answer]))
                case .report(let report):
                    if report.error == nil { delivered += report.ids } else { failed += report.ids }
                case .refreshMetadata, .wake: break
                }
            }
        }
        let fitting = sizes.indices.filter { sizes[$0] < 1000 && sizes[$0] != 11 }
        #expect(partition.timestamps == fitting.map(Int64.init))
        #expect(delivered.sorted() == fitting)
        #expect(failed.sorted() == sizes.indices.filter { !fitting.contains($0) })
        #expect(producer.bufferedBytes == 0)
    }
}
