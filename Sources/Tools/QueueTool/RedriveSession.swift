import Admin
import Client
import ClientRuntime
import CommandSupport
import Messages
import Metadata
import Records
import Vocabulary

/// The connections and warnings of `queue redrive`.
final class RedriveSession: RedriveCluster {
    private static let warningsMax: Int = 20

    private let options: QueueRedrive
    private let source: String
    private let queues: QueueSession
    private let groups: GroupSession
    private let producer: BlockingProducer
    private var skippedCount: Int = 0

    init(_ options: QueueRedrive, from source: String, queues: QueueSession) throws {
        (self.options, self.source, self.queues) = (options, source, queues)
        groups = try GroupSession(options.connection, clientID: "needletail-redrive")
        producer = try Self.producer(options.connection, codec: .none)
    }

    /// Its batches are smaller than any sensible max.message.bytes. A larger record travels alone.
    private static func producer(_ connection: ConnectionOptions, codec: Codec) throws -> BlockingProducer {
        try BlockingProducer(connection, clientID: "needletail-redrive", batchBytes: 16 << 10, codec: codec)
    }

    var session: AdminSession { groups.session }
    var now: Timestamp { wallClock() }
    var shouldStop: Bool { producer.isInterrupted }

    func locateLetters() throws -> [LocatedOffset] {
        let lookup = OffsetLookup(session)
        return try lookup.locate(
            options.from ?? .earliest, in: try lookup.partitions(of: [source], numbers: [])
        )
    }

    func page(of place: TopicPartition, from offset: Int64) throws -> RecordPage? {
        do {
            return try PageReader(session).page(of: place, from: offset)
        } catch let error as PartitionError {
            throw Failure.failed("\(place): \(error.cause.explained(needs: "read on the topic"))")
        } catch let error as RecordError {
            throw Failure.failed("\(place): the records from offset \(offset) cannot be read: \(error)")
        }
    }

    func id(ofTopic topic: String) throws -> TopicID? {
        try (session.view.topics[topic] ?? session.refresh(topics: [topic]).topics[topic])?.id
    }

    func isCompacted(_ topic: String) throws -> Bool? { try queues.isCompacted(topic) }

    func mirrorOrigin(ofTopic topic: String) throws -> String? {
        try queues.topicSetting(MirrorConfig.promoted, of: topic)
    }

    func produce(_ records: [RecordToSend], to topic: String, compressing: Bool) throws -> [RefusedRecord] {
        let producer = try compressing ? Self.producer(options.connection, codec: .gzip) : self.producer
        return try producer.sendOrExit(records, to: topic)
    }

    func heartbeat(_ request: ConsumerGroupHeartbeatRequest) throws -> ConsumerGroupHeartbeatResponse {
        try groups.session.call(request, to: .group(request.groupId.exact))
    }

    func committedOffsets(of group: String) throws -> [TopicPartition: Int64] { try groups.committed(group) }

    func commit(
        _ offset: Int64, in place: TopicPartition, for group: String, member: (id: String, epoch: Int32)?
    )
        throws -> ErrorCode
    {
        try groups.operations.commit([place: offset], for: group, member: member).first?.1
            ?? .unknownServerError
    }

    func warn(_ text: String) { complain("warning: \(text)") }

    func reportSkipped(_ offset: Int64, in place: TopicPartition, reason: String) {
        skippedCount += 1
        if skippedCount <= Self.warningsMax { warn("skipped the letter \(place)@\(offset): \(reason)") }
    }
}
