import Testing
import Vocabulary

@testable import Client

/// The consumer has read the offsets 0 to 4 in epoch 0, 5 to 9 in epoch 2, and 10 to 14 in epoch 4.
struct DivergenceTests {
    private let place = TopicPartition(topic: "t", partition: 0)
    private var consumer: Consumer

    init() {
        var (settings, epochs) = (Consumer.Settings(), ReadEpochs(topicID: nil))
        settings.detectsTruncation = true
        consumer = Consumer(settings)
        epochs.add(0, from: 0, to: 5)
        epochs.add(2, from: 5, to: 10)
        epochs.add(4, from: 10, to: 15)
        consumer.readEpochs[place] = epochs
        resume(at: 15, epoch: 4)
    }

    private mutating func resume(at offset: Offset, epoch: Int32) {
        consumer.unassign(place)
        consumer.assign(place, from: .offset(offset), until: .never, leaderEpoch: epoch)
    }

    /// The response of the leader of epoch 9.
    private mutating func respond(_ error: ErrorCode = .none, diverging: (LeaderEpoch, Offset)? = nil) {
        var part = Consumer.Part(place: place, error: error, highWatermark: 40, records: [])
        part.diverging = diverging.map { FetchedPartition.EpochEnd(epoch: $0, endOffset: $1) }
        consumer.lanes[place]?.fetchEpoch = 9
        consumer.requests[1] = Consumer.Request(broker: 1, places: [place], isFetch: true)
        var effects: [Consumer.Effect] = []
        let head = FetchedHead(throttleTimeMs: 0, error: .none, sessionID: 0)
        consumer.fetched(1, head, [part], &effects, at: Instant(nanoseconds: 0))
    }

    @Test(arguments: [Offset(3), 8, 15, 20])
    mutating func `reading continues where the common epoch ends first`(end: Offset) {
        respond(diverging: (0, end))
        #expect(consumer.position(of: place) == min(end, 5))
        #expect(consumer.truncations.map(\.offset) == [min(end, 5)])
    }

    @Test mutating func `earlier epochs are compared until one is common`() {
        respond(diverging: (3, 20))
        #expect(consumer.lanes[place]?.epochToValidate == 2)
        respond(diverging: (1, 12))
        #expect(consumer.truncations.map(\.offset) == [10, 5])
    }

    @Test mutating func `an epoch without records is no truncation`() {
        resume(at: 15, epoch: 6)
        respond(diverging: (4, 20))
        #expect(
            consumer.position(of: place) == 15 && consumer.truncations.isEmpty && consumer.unverified.isEmpty)
    }

    @Test(arguments: [Offset(30), 35])
    mutating func `another reader's position inside an older epoch is reported`(end: Offset) {
        resume(at: 30, epoch: 6)
        respond(diverging: (0, end))
        #expect(consumer.position(of: place) == 30)
        #expect(consumer.unverified.map(\.offset) == (end == 30 ? [] : [30]))
    }

    @Test mutating func `an epoch that the leader does not know is reported once, and kept`() {
        resume(at: 30, epoch: 12)
        respond(.offsetOutOfRange)
        #expect(consumer.unverified.isEmpty && consumer.lanes[place]?.epochToValidate == -1)
        respond()
        respond()
        #expect(consumer.unverified.map(\.offset) == [30] && consumer.leaderEpoch(of: place) == 12)
    }
}
