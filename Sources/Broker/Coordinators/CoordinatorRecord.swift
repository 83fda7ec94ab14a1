import Messages
import Vocabulary
package import Wire

/// A record of a coordinator's topic, in the bytes that Kafka writes, so that tools which read that topic find what they know.
package struct CoordinatorRecord: Sendable, Equatable {
    package let key: [UInt8]
    /// Nil: what stood under the key is gone.
    package let value: [UInt8]?
    /// It counts once this producer's transaction is committed.
    package var producer: Producer?

    package struct Producer: Hashable, Sendable {
        package let id: Int64
        package let epoch: Int16

        package init(id: Int64, epoch: Int16) {
            self.id = id
            self.epoch = epoch
        }
    }

    package init(key: [UInt8], value: [UInt8]?, producer: Producer? = nil) {
        self.key = key
        self.value = value
        self.producer = producer
    }

    package init(_ type: Int16, _ key: some VersionedMessage, _ value: (any VersionedMessage)?, version: Int16 = 0) {
        self.init(key: Self.encode(key, version: 0, prefix: type), value: value.map { Self.encode($0, version: version, prefix: version) })
    }

    /// The group or transactional id that it is about: all keys begin with it.
    package var name: String {
        var at = 2
        return (try? readString(key.span.bytes, &at, flexible: false, "name")) ?? ""
    }

    /// Like comparing `name`, without making strings.
    package func hasName(of other: CoordinatorRecord) -> Bool {
        var at: Int = 2
        guard let count = try? readInt16(key.span.bytes, &at, "name"), count >= 0 else { return false }
        return other.key.dropFirst(2).starts(with: key.dropFirst(2).prefix(2 + Int(count)))
    }

    private static func encode(_ message: some VersionedMessage, version: Int16, prefix: Int16) -> [UInt8] {
        let size = 2 + message.size(version: version)
        return [UInt8](unsafeUninitializedCapacity: size) { buffer, count in
            let out = UnsafeMutableRawBufferPointer(buffer)
            var at = 0
            writeInt16(prefix, out, &at)
            message.write(out, &at, version: version)
            invariant(at == size, "wrote \(at) of \(size) bytes of \(type(of: message)) v\(version)")
            count = size
        }
    }

    /// - Throws: also when it is of a version that this program does not know.
    package func decodedValue<Value: VersionedMessage>() throws(WireError) -> Value? {
        guard let value else { return nil }
        var at = 0
        let version = try readInt16(value.span.bytes, &at, "version")
        guard Value.validVersions.contains(version) else { throw WireError(.unexpectedValue(Int(version)), at: 0, "version") }
        return try Value(value.span.bytes, &at, version: version)
    }
}
