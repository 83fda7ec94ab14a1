package import Records
package import Vocabulary
import Wire

/// A partition as the share APIs name it. The id tells a re-created topic from its predecessor.
package struct SharePartitionID: Hashable, Comparable, Sendable {
    package let topic: TopicID
    package let index: Int32

    package init(topic: TopicID, index: Int32) { (self.topic, self.index) = (topic, index) }

    package static func < (a: Self, b: Self) -> Bool { (a.topic, a.index) < (b.topic, b.index) }
}

/// What a member says about records that it has locked (KIP-932, KIP-1222).
package struct ShareAcknowledgement: Equatable, Sendable {
    package enum Kind: Int8, Sendable {
        case gap, accept, release, reject, renew
        /// Takes back one delivery of one record, and needs no lock.
        case refund = 100
        /// Counts a refunded delivery again.
        case charge

        /// Kafka responds to these with INVALID_REQUEST.
        var changesCount: Bool { self == .refund || self == .charge }
    }

    package let partition: SharePartitionID
    package let offsets: ClosedRange<Int64>
    package let kind: Kind

    package init(_ kind: Kind, _ offsets: ClosedRange<Int64>, in partition: SharePartitionID) {
        (self.kind, self.offsets, self.partition) = (kind, offsets, partition)
    }
}

/// The records that one ShareFetch locked in one partition.
package struct ShareDelivery: Sendable {
    package struct Acquired: Sendable {
        package let offsets: ClosedRange<Int64>
        package let deliveryCount: Int16
    }

    package let partition: SharePartitionID
    /// Ascending. An offset may have no record, as after compaction.
    package let acquired: [Acquired]
    /// Whole batches, which may also hold records that are not locked.
    package let chunk: FetchedChunk
    package let lockMs: Int64
    /// The locks began after this time.
    package internal(set) var requestedAt: Instant = Instant(nanoseconds: 0)

    package var count: Int { acquired.reduce(0) { $0 + $1.offsets.count } }

    /// Walks the locked records, each with its payload and delivery count.
    package func forEachRecord(_ body: (FetchedChunk.Record, RawSpan, Int16) -> Void) throws(RecordError) {
        var remaining = acquired[...]
        try chunk.forEachRecord { record, payload in
            while let range = remaining.first, range.offsets.upperBound < record.offset.value {
                remaining.removeFirst()
            }
            guard let range = remaining.first else { return false }
            if range.offsets.contains(record.offset.value) { body(record, payload, range.deliveryCount) }
            return true
        }
    }
}

extension RecordToSend {
    /// A copy of a fetched record.
    package init(_ record: FetchedChunk.Record, in payload: RawSpan) {
        let (key, value) = (record.view.key, record.view.value)
        self.init(
            key: key == nil ? nil : copy(payload, key!), value: value == nil ? nil : copy(payload, value!),
            timestamp: record.timestamp)
        headers = Self.headers(of: record, in: payload)
    }

    package static func headers(of record: FetchedChunk.Record, in payload: RawSpan) -> [Header] {
        var headers: [Header] = []
        // The broker validated the headers when it stored the batch, and the checksum has held.
        try? forEachHeader(of: record.view, in: payload) { name, value in
            headers.append(
                Header(keyBytes: copy(payload, name), value: value == nil ? nil : copy(payload, value!)))
        }
        return headers
    }
}
