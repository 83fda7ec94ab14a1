/// A broker's `node.id`; -1 stands for none.
@usableFromInline
package struct BrokerID: Hashable, Comparable, Sendable, ExpressibleByIntegerLiteral, CustomStringConvertible {
    @usableFromInline package let value: Int32

    @inlinable package init(_ value: Int32) { self.value = value }
    @inlinable package init(integerLiteral value: Int32) { self.value = value }

    @inlinable package static var none: BrokerID { BrokerID(-1) }
    @usableFromInline package var description: String { String(value) }

    // The synthesized operator cannot be inlined in other modules.
    @inlinable package static func == (a: BrokerID, b: BrokerID) -> Bool { a.value == b.value }
    @inlinable package static func < (a: BrokerID, b: BrokerID) -> Bool { a.value < b.value }
}

/// A partition by name: `orders-0`, the name of its directory too.
@usableFromInline
package struct TopicPartition: Hashable, Comparable, Sendable, CustomStringConvertible {
    @usableFromInline package let topic: String
    @usableFromInline package let partition: Int32

    @inlinable package init(topic: String, partition: Int32) {
        self.topic = topic
        self.partition = partition
    }

    @usableFromInline package var description: String { "\(topic)-\(partition)" }

    @usableFromInline package static func < (a: TopicPartition, b: TopicPartition) -> Bool {
        a.topic.exact == b.topic.exact ? a.partition < b.partition : a.topic.exact < b.topic.exact
    }

    @usableFromInline package static func == (a: TopicPartition, b: TopicPartition) -> Bool {
        a.partition == b.partition && a.topic.exact == b.topic.exact
    }

    @usableFromInline package func hash(into hasher: inout Hasher) {
        hasher.combine(topic.exact)
        hasher.combine(partition)
    }
}

/// 128 bits that name a topic for good, also after one of the same name replaced it (KIP-516). Also used for
/// directory ids and cluster ids. Written as 22 characters of url-safe base64 without padding, as Kafka does.
@usableFromInline
package struct UUID128: Hashable, Comparable, Sendable, CustomStringConvertible {
    @usableFromInline package let high: UInt64
    @usableFromInline package let low: UInt64

    @inlinable package init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    @inlinable package static func == (a: UUID128, b: UUID128) -> Bool { a.high == b.high && a.low == b.low }

    /// All bits zero: no topic.
    @inlinable package static var zero: UUID128 { UUID128(high: 0, low: 0) }
    /// Kafka's id of the metadata log's topic, `__cluster_metadata`.
    package static let metadataTopic = UUID128(high: 0, low: 1)

    /// A random id (version 4), whose text never begins with a dash, so that it can be a command's argument.
    package init(using generator: inout some RandomNumberGenerator) {
        var first: UInt64
        repeat { first = generator.next() & 0xFFFF_FFFF_FFFF_0FFF | 0x4000 } while first >> 58 == 62
        high = first
        low = generator.next() & 0x3FFF_FFFF_FFFF_FFFF | 0x8000_0000_0000_0000
    }

    /// - Returns: nil unless `text` is 22 characters of url-safe base64 (padding is let pass).
    package init?(_ text: String) {
        // Two more digits complete the last byte. Like Kafka, this ignores the unused bits.
        let digits = text.utf8.filter { $0 != UInt8(ascii: "=") }.map { $0 == UInt8(ascii: "+") ? UInt8(ascii: "-") : $0 == UInt8(ascii: "/") ? UInt8(ascii: "_") : $0 }
        guard digits.count == 22, let bytes = Base64.decode(String(decoding: digits, as: UTF8.self) + "AA", alphabet: .url) else { return nil }
        self.init(high: bytes[0..<8].reduce(0) { $0 << 8 | UInt64($1) }, low: bytes[8..<16].reduce(0) { $0 << 8 | UInt64($1) })
    }

    @usableFromInline
    package var description: String { Base64.encode(withUnsafeBytes(of: (high.bigEndian, low.bigEndian)) { Array($0) }, alphabet: .url) }

    @usableFromInline
    package static func < (a: UUID128, b: UUID128) -> Bool { a.high == b.high ? a.low < b.low : a.high < b.high }
}

/// A topic's id (KIP-516).
package typealias TopicID = UUID128
