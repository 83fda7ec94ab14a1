// Text is stored as UTF-8. Bytes can be any collection, such as `Data` or a `ByteBuffer`'s `readableBytesView`.
// The disfavored overloads leave array literals and `nil` to the versions that take `[UInt8]`.

extension ProducerRecord {
    /// Creates a record from text.
    @_disfavoredOverload
    public init(
        topic: String, key: String? = nil, value: String?, headers: [RecordHeader] = [],
        partition: Int? = nil, timestamp: Int64? = nil
    ) {
        self.init(
            topic: topic, key: key?.bytes, value: value?.bytes, headers: headers, partition: partition,
            timestamp: timestamp)
    }

    /// Creates a record with a text as its key, and any bytes as its value.
    @_disfavoredOverload
    public init(
        topic: String, key: String? = nil, value: some Collection<UInt8>, headers: [RecordHeader] = [],
        partition: Int? = nil, timestamp: Int64? = nil
    ) {
        self.init(
            topic: topic, key: key?.bytes, value: Array(value), headers: headers, partition: partition,
            timestamp: timestamp)
    }

    /// Creates a record from any bytes.
    @_disfavoredOverload
    public init(
        topic: String, key: some Collection<UInt8>, value: some Collection<UInt8>,
        headers: [RecordHeader] = [], partition: Int? = nil, timestamp: Int64? = nil
    ) {
        self.init(
            topic: topic, key: .some(Array(key)), value: .some(Array(value)), headers: headers,
            partition: partition, timestamp: timestamp)
    }
}

extension RecordHeader {
    /// Creates a header from text.
    @_disfavoredOverload
    public init(name: String, value: String) { self.init(name: name, value: value.bytes) }
}

extension ConsumerRecord {
    /// Nil if the key is missing, or is not UTF-8.
    public var keyString: String? { key.flatMap { String(validating: $0, as: UTF8.self) } }
    /// Nil if the value is missing, or is not UTF-8.
    public var valueString: String? { value.flatMap { String(validating: $0, as: UTF8.self) } }
}

extension Queue {
    /// Adds a task from text, optionally with a delay.
    @_disfavoredOverload @discardableResult
    public func enqueue(
        _ value: String, key: String? = nil, headers: [RecordHeader] = [], after delay: Duration? = nil
    ) async throws -> DeliveryReceipt {
        try await enqueue(value.utf8, key: key, headers: headers, after: delay)
    }

    /// Adds a task from any bytes, optionally with a delay.
    @_disfavoredOverload @discardableResult
    public func enqueue(
        _ value: some Collection<UInt8>, key: String? = nil, headers: [RecordHeader] = [],
        after delay: Duration? = nil
    ) async throws -> DeliveryReceipt {
        try await enqueue(
            Array(value), key: key?.bytes, headers: headers, deliverAt: delay.map(Self.time(after:)))
    }
}

extension String {
    fileprivate var bytes: [UInt8] { Array(utf8) }
}
