import Admin
import Client
import ClientSessions
import ClientSockets
import Records
import Vocabulary

/// One partition of a topic.
public struct Partition: Hashable, Sendable, CustomStringConvertible {
    /// The topic's name.
    public let topic: String
    /// The partition's number, from 0.
    public let index: Int

    /// Names a partition.
    public init(topic: String, index: Int) { (self.topic, self.index) = (topic, index) }

    /// Such as `orders-3`.
    public var description: String { "\(topic)-\(index)" }

    init(_ place: TopicPartition) { self.init(topic: place.topic, index: Int(place.partition)) }

    var place: TopicPartition { TopicPartition(topic: topic, partition: Int32(clamping: index)) }
}

/// A position in a partition.
public struct Position: Sendable {
    let value: LogPosition

    /// The oldest record.
    public static let earliest: Position = Position(value: .earliest)
    /// The next record that is written.
    public static let latest: Position = Position(value: .latest)

    /// The record at this offset, or the next one after it.
    public static func offset(_ offset: Int64) -> Position { Position(value: .offset(max(0, offset))) }

    /// The first record of this Unix time in milliseconds, or of a later one.
    public static func timestamp(_ milliseconds: Int64) -> Position {
        Position(value: .time(max(0, milliseconds)))
    }

    var start: ReadStart {
        switch value {
        case .earliest: .beginning
        case .latest: .end
        case .offset(let offset): .offset(Offset(offset))
        case .time(let time): .timestamp(Timestamp(milliseconds: time))
        }
    }
}

/// A record's header. Names may repeat.
public struct RecordHeader: Hashable, Sendable {
    /// The header's name.
    public var name: String
    /// The header's value.
    public var value: [UInt8]?

    /// Creates a header.
    public init(name: String, value: [UInt8]?) { (self.name, self.value) = (name, value) }
}

/// A record to send.
public struct ProducerRecord: Equatable, Sendable {
    /// The topic, which must exist.
    public var topic: String
    /// Selects the partition, with the hash of Kafka's Java client.
    public var key: [UInt8]?
    /// Nil deletes the key from a compacted topic.
    public var value: [UInt8]?
    /// The record's headers.
    public var headers: [RecordHeader]
    /// Overrides the partition of the key.
    public var partition: Int?
    /// Unix time in milliseconds. Nil for the current time.
    public var timestamp: Int64?

    /// Creates a record.
    public init(
        topic: String, key: [UInt8]? = nil, value: [UInt8]?, headers: [RecordHeader] = [],
        partition: Int? = nil, timestamp: Int64? = nil
    ) {
        (self.topic, self.key, self.value) = (topic, key, value)
        (self.headers, self.partition, self.timestamp) = (headers, partition, timestamp)
    }

    var outgoing: RecordToSend {
        var record = RecordToSend(
            key: key, value: value, timestamp: timestamp.map { Timestamp(milliseconds: $0) } ?? wallClock())
        record.partition = partition.map { Int32(clamping: $0) }
        if !headers.isEmpty {
            record.headers = headers.map { RecordToSend.Header(key: $0.name, value: $0.value) }
        }
        return record
    }

    var byteCount: Int {
        headers.reduce(64 + (key?.count ?? 0) + (value?.count ?? 0)) {
            $0 + $1.name.utf8.count + ($1.value?.count ?? 0) + 10
        }
    }
}

/// Where a record was stored.
public struct DeliveryReceipt: Hashable, Sendable {
    /// The record's partition.
    public let partition: Partition
    /// -1 if the broker has recognized a retry without telling the offset.
    public let offset: Int64

    /// Creates a receipt, for the tests of an application.
    public init(partition: Partition, offset: Int64) { (self.partition, self.offset) = (partition, offset) }

    init(_ stored: StoredRecord) { self.init(partition: Partition(stored.place), offset: stored.offset) }
}

/// A record that was read.
public struct ConsumerRecord: Equatable, Sendable {
    /// The record's partition.
    public let partition: Partition
    /// The record's offset. Compaction and transactions leave gaps.
    public let offset: Int64
    /// Unix time in milliseconds, or -1.
    public let timestamp: Int64
    /// The record's key.
    public let key: [UInt8]?
    /// Nil for a tombstone.
    public let value: [UInt8]?
    /// The record's headers.
    public let headers: [RecordHeader]
    private var leaderEpoch: Int32 = -1
    /// Of the assignment that has returned it, or 0.
    private var serial: Int = 0

    /// Creates a record, for the tests of an application.
    public init(
        partition: Partition, offset: Int64, timestamp: Int64 = -1, key: [UInt8]? = nil, value: [UInt8]?,
        headers: [RecordHeader] = []
    ) {
        (self.partition, self.offset, self.timestamp) = (partition, offset, timestamp)
        (self.key, self.value, self.headers) = (key, value, headers)
    }

    /// Compares the public properties.
    public static func == (a: Self, b: Self) -> Bool {
        (a.partition, a.offset, a.timestamp, a.key, a.value, a.headers) == (
            b.partition, b.offset, b.timestamp, b.key, b.value, b.headers
        )
    }

    var byteCount: Int { ProducerRecord(topic: "", key: key, value: value, headers: headers).byteCount }

    /// Nil unless a consumer has returned it.
    var checkpoint: Checkpoint? {
        serial == 0
            ? nil : Checkpoint(ReadPosition(offset: offset + 1, leaderEpoch: leaderEpoch), serial: serial)
    }

    init(_ record: FetchedChunk.Record, in payload: RawSpan, of partition: Partition, serial: Int = 0) {
        (leaderEpoch, self.serial) = (record.leaderEpoch, serial)
        (self.partition, offset, timestamp) = (partition, record.offset.value, record.timestamp.milliseconds)
        (key, value) = (Self.copy(record.view.key, of: payload), Self.copy(record.view.value, of: payload))
        headers = record.view.headerCount == 0 ? [] : Self.headers(of: record, in: payload)
    }

    @inline(__always)
    private static func copy(_ range: Range<Int>?, of payload: RawSpan) -> [UInt8]? {
        guard let range else { return nil }
        return payload.extracting(range).withUnsafeBytes { Array($0) }
    }

    @inline(never)
    private static func headers(of record: FetchedChunk.Record, in payload: RawSpan) -> [RecordHeader] {
        RecordToSend.headers(of: record, in: payload).map { RecordHeader(name: $0.key, value: $0.value) }
    }
}
